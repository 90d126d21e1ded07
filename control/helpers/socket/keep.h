/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:     "mesh-socket CONTROL_PATH", one per node. It holds the API's listening socket, so that clients wait for the
 *           next meshd instead of failing. After KEEP_PATIENCE_MS without a meshd, each request is answered with 503.
 * Protocol: meshd connects to the control socket and gets 'S' with the listening socket (SCM_RIGHTS). It counts as
 *           running until it closes that connection; meanwhile another connection is closed at once. 'Q' from meshd
 *           ends this process. Builds of different versions talk to each other here.
 */
#pragma once

#define KEEP_API_FD 3
#define KEEP_CONTROL_FD 4
#define KEEP_PATIENCE_MS 20000

int keep_main(const char *control_path);
