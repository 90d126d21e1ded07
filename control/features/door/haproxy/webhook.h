/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the lines by which HAProxy hands webhooks of pushes to the daemon. It has them only while a stack takes any. */
#pragma once

#include "control/model/stacks/follow.h"

#define DOOR_WEBHOOK_SOCKET "webhook.sock" /* in its working directory */

#define DOOR_WEBHOOK_RULE "allow if { path_beg " MD_PUSH_PATH " } { str(webhook),set-var(txn.backend) -m found }"
/* The daemon keeps a whole body in memory, so it gets few at a time. */
#define DOOR_WEBHOOK_BACKEND                                                                                           \
	"\nbackend webhook.http from tasks\n"                                                                          \
	"\tno option srvtcpka\n"                                                                                       \
	"\toption http-server-close\n"                                                                                 \
	"\toption http-buffer-request\n"                                                                               \
	"\ttimeout server 10s\n"                                                                                       \
	"\tserver daemon unix@" DOOR_WEBHOOK_SOCKET " maxconn 8\n"
