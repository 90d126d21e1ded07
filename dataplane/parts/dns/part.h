/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: builds the zones of the networks, and gives each task its resolver (server.h). */
#pragma once

#include "dataplane/parts/dns/server.h"
#include "dataplane/parts/part.h"

/* Builds the zones of the networks that changed, and gives them to the resolver, as it does the records. */
void dns_apply_names(struct dns_part *self);
/* Tells the resolver which services have rules for host names. It must come before dns_apply_names. */
void dns_apply_rules(struct dns_part *self);
/* As dns_server_set_granter. */
void dns_set_granter(struct dns_part *self, dns_granter granter, void *arg);
/* Answers the queries of t, whose namespace is ns. */
[[nodiscard]] int dns_attach(struct dns_part *self, const struct dp_attach *a, struct dp_task *t, int ns,
                             struct mesh_err *err);
/* Does that for a task that waits to be attached, if its shim has the sockets. Its networks must be known. */
void dns_attach_early(struct dns_part *self, const struct dp_attach *a);
/* The task has other networks now. */
void dns_reattach(struct dns_part *self, const struct dp_attach *a, const struct dp_task *t);
void dns_detach(struct dns_part *self, const task_id *task);
/* Copies the names that were not found. Any thread. */
void dns_unknowns_get(struct dns_part *self, struct dns_unknowns *out);
/* Any thread. */
void dns_lookups_get(struct dns_part *self, struct node_lookups *out);
/* As dns_asked_find. Any thread. */
bool dns_asked_name(struct dns_part *self, const service_id *service, const struct ip_addr *addr,
                    char name[DP_NAME_MAX]);
/* As dns_asked_each. Any thread. */
void dns_each_asked(struct dns_part *self, const service_id *service, const struct ip_addr *addr, dns_asked_fn fn,
                    void *arg);
