/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:     "mesh-door DIRECTORY UID GID": holds the front door's listening sockets and the proxy's network namespace,
 *           and runs HAProxy there as that user, from the files in the directory. It outlives meshd, and starts HAProxy
 *           again when that dies or its program is replaced. HAProxy gets its standard output. It gives up root before
 *           the first start. DOOR_RUNTIME_SOCKET is a link into its own folder.
 * Life:     it ends with all its HAProxy processes on SIGTERM, and when its control socket was removed.
 * Protocol: one text a packet on DOOR_CONTROL. A later meshd speaks to this process, so words are only ever added.
 *             to meshd    "up N"           HAProxy's process number N, counted from 1, answers; also the first message
 *                         "down WHY"       none runs; also the first message. WHY is empty before the first start
 *                         "loaded N"       the answer to "load": the process before it finishes its requests
 *                         "refused WHY"    the other answer: the process before it goes on
 *             from meshd  "load PROGRAM"   starts a new process
 *                         "ports"          its descriptors replace the four TCP sockets; without any, those are closed
 *           DOOR_LOCK has a POSIX lock of this process, by which others find its id.
 */
#pragma once

#include "control/features/door/haproxy/layout.h"

#define DOOR_PROGRAM "mesh-door"

/* These files are in DIRECTORY. */
#define DOOR_CONTROL "control.sock"
#define DOOR_LOCK "lock"

/* mesh-door may inherit the four TCP sockets of enum door_fd, and inherits its listening control socket. */
#define DOOR_FD_CONTROL DOOR_FD_RUNTIME

#define DOOR_MESSAGE_MAX 1024

int door_main(int argc, char **argv);
