/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the hooks that check the names of members, and send them to the nodes' resolvers. Pure. */
#pragma once

#include "control/manager/dispatcher/world.h"
#include "control/manager/feature/feature.h"

struct md_member;

/* Returns NULL if the hostname needs a value that the member lacks. The caller frees the name. */
char *member_name(const struct store *s, const struct md_service *svc, const struct md_member *m);

/* Refuses the spec of a stateful service unless its hostname gives each slot a lasting name of its own. */
[[nodiscard]] int member_names_admit(const struct md_service_spec *spec, struct mesh_err *err);

extern const struct world_kind member_names_kinds[];
void member_names_mark(struct disp *d, const struct store_event *ev);
void member_names_extend_service(const struct store *s, const struct md_service *svc, const struct md_network *net,
                                 const struct md_labels *labels, struct dp_service *o);
