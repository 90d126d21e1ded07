/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: rewrites the keys that Compose has for one machine into those of a cluster. Private to this folder. */
#pragma once

#include "cli/compose/schema.h"

/* Changes p->c->root in place. */
[[nodiscard]] int translate(struct plan *p, struct mesh_err *err);
/* shipped.c: its step for one service. */
[[nodiscard]] int translate_shipped(struct plan *p, const char *name, struct cv *service, struct mesh_err *err);
/* Is it a bind mount of a path in the stack's own folder? */
bool translate_is_own(const struct compose_opts *o, const struct cv *mount);
/* Does a service that keeps its files mount the same source of the stack's own folder without :ro? */
bool translate_has_writer(struct plan *p, struct cv *mount);
/* folders.c: its step for all services, after that of shipped.c. */
void translate_folders(struct plan *p);
bool plan_keeps_folders(struct plan *p);
