/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: mesh-tls, the confined process that has the TLS of one connection: of a user, of a node that joins, or with a
 *       node of an earlier release. It is the daemon's own program under another name. tls_process.h starts it.
 */
#pragma once

/* Each program that has connections calls this first. It does not return if the program was started as mesh-tls. */
void tls_process_enter(void);
