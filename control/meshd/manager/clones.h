/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  on the leader: decides which of two machines with one node's identity is the node (docs/internals/identity.md).
 * Owner: a hello that waits is copied; it ends with its connection (clones_closed).
 */
#pragma once

#include "control/doctor/findings.h"
#include "control/meshd/manager/manager_int.h"

/* Admits or refuses the machine that said hello, now or once it is known whether the node's other session lives. */
void clones_hello(struct agent_session *s, const struct wire_hello *h);
/* A stream of this connection has ended. True: it was a ping of clones_hello. */
bool clones_answered(struct agent_session *s, uint32_t stream);
void clones_closed(struct agent_session *s);
/* Adds a problem for each clone that has called lately. */
void clones_report(const struct meshd *m, struct findings *out);

/* ---- agents_uv.c, for these ---- */
/* Makes s the node's session. */
void agents_admit(struct agent_session *s, const struct wire_hello *h);
/* The address that the connection comes from, without its port. */
void agents_host(const struct agent_session *s, char out[64]);
