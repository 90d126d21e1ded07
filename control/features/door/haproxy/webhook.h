/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the lines by which HAProxy hands webhooks of pushes to mesh-webhooks. It has them only while a stack takes any. */
#pragma once

#include "control/model/stacks/follow.h"

#define DOOR_WEBHOOK_SOCKET "webhook.sock" /* The socket is in HAProxy's working directory. */

#define DOOR_WEBHOOK_RULE "allow if { path_beg " MD_PUSH_PATH " } { str(webhook),set-var(txn.backend) -m found }"
/*
 * mesh-webhooks keeps a whole body in memory, so it gets few at a time. GitLab sends the secret itself, of which it gets
 * only a hash.
 */
#define DOOR_WEBHOOK_BACKEND                                                                                           \
	"\nbackend webhook.http from tasks\n"                                                                          \
	"\tno option srvtcpka\n"                                                                                       \
	"\toption http-server-close\n"                                                                                 \
	"\toption http-buffer-request\n"                                                                               \
	"\thttp-request set-header x-gitlab-token sha256:%[req.fhdr(x-gitlab-token),sha2(256),hex,lower]\n"            \
	"\ttimeout server 10s\n"                                                                                       \
	"\tserver daemon unix@" DOOR_WEBHOOK_SOCKET " maxconn 8\n"
