/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what belongs to a stack, and what reaches beyond it. The stored objects decide, and never a name alone. Pure. */
#pragma once

#include "control/manager/store/store.h"

/* obj is a service, task, network, secret or config. Objects of other kinds belong to no stack. */
bool stack_owns(const struct store *s, const char *stack, enum store_kind k, const void *obj);
/* The same, but also true for a network, secret or config that a service of the stack uses. */
bool stack_sees(const struct store *s, const char *stack, enum store_kind k, const void *obj);
/* Returns the stack of such an object, or NULL. */
const char *stack_of_object(enum store_kind k, const void *obj);

/* Does the name begin with "STACK_", and not also with the longer name of another stack? */
bool stack_may_name(const struct store *s, const char *stack, const char *name);
/* Is it an overlay of the stack to which no other service is attached? */
bool stack_owns_network(const struct store *s, const char *stack, const char *id);
/* Is it a tmpfs, or a volume or folder that only services of the stack without privileges use? */
bool stack_owns_mount(const struct store *s, const char *stack, const struct md_mount *m);
/* Does the stack have a volume or folder of this name? */
bool stack_uses_volume(const struct store *s, const char *stack, const char *name);
/* Are both images of one repository? One that is named by its id stands for itself. */
bool stack_same_repository(const char *a, const char *b);
/* Is the path in the stack's directory on the nodes (SHIPPED_ROOT)? */
bool stack_root_has(const char *stack, const char *path);
/*
 * Is it a name of the stack's builds, or does a service or a kept release of the stack have an image of the same repository?
 * The names of another stack's builds never count.
 */
bool stack_has_repository(const struct store *s, const char *stack, const char *image);
/* Is one of those repositories, other than the stack's builds, in this registry? host is as in a normalized name. */
bool stack_has_registry(const struct store *s, const char *stack, const char *host);

/*
 * Returns the field by which such a task reaches beyond its stack, such as a bind mount, or NULL. The caller frees it.
 * labels are those of its service.
 */
char *stack_privilege(const struct store *s, const struct str_map *labels, const struct md_task_spec *task);
bool service_has_privilege(const struct store *s, const struct md_service *svc);
