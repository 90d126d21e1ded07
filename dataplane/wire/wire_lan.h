/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the macvlan and ipvlan interfaces of tasks, and the VLAN links below them. Idempotent, like wire.h.
 * Marks:  an interface has the alias "<mark> TASK NETWORK", and a VLAN link that we made has "<mark>".
 * Thread: the data plane's. ns is a descriptor of the task's namespace.
 */
#pragma once

#include "dataplane/dp.h"
#include "dataplane/wire/wire.h"

/* Makes or adopts the interface, with its addresses and routes. Returns its parent's index; -ENODEV: there is none. */
[[nodiscard]] int wire_lan(struct wire *w, int ns, const task_id *task, const struct dp_attach_lan *l,
                           struct mesh_err *err);
/* Deletes our interfaces in ns for which doomed() is true. */
void wire_lan_delete(struct wire *w, int ns, bool (*doomed)(const void *arg, const char *task, const char *network),
                     const void *arg);
bool wire_is_own_vlan(const struct wire *w, const struct kern_link *l);
/* Makes these addresses the only single ones that the task in ns reaches by the gateway of its veth. */
[[nodiscard]] int wire_lan_detours(int ns, const struct wire_iface *veth, const struct ip_addrs *to,
                                   struct mesh_err *err);
