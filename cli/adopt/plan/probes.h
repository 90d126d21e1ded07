/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  decides which connections show whether the published ports are open, and compares two results. Pure. A probe has:
 *          Port, Of           the TCP port, and the service or container that publishes it
 *          Machine, Address   where it is published
 *          From               the machine that connects; "" is the user's computer
 *          Open               it took the connection
 *          Reserved           dockerd only reserves the port there, as it does those of the routing mesh on IPv6
 * Owner: results are new references.
 */
#pragma once

#include "cli/adopt/plan/survey.h"

/* The probes of the plan's services and of standalone containers, without Open. Ports that cannot be probed get a note. */
json_t *probes_plan(const json_t *survey, json_t *plan);
/* A machine connects to itself past its firewall, so such a probe shows whether the port is served at all. */
bool probe_is_local(const json_t *probe);
/* Gives the plan its Ports, and notes for those that IPv6 will reach anew. */
void probes_describe(const json_t *probes, json_t *plan);
/* The probes of now whose port has opened or closed. Both lists have the same probes. */
json_t *probes_changed(const json_t *before, const json_t *now);
/* A line for people about one of those. The caller frees it. */
char *probe_change_format(const json_t *probe);
