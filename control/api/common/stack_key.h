/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps the request of a stack's key to the objects of that stack. The manager that the client calls checks all of it,
 *       so neither the leader nor the node of a container needs to know such keys. Other requests pass unchanged.
 */
#pragma once

#include "control/api/http/http.h"
#include "control/manager/admission/stack_limits.h"

/* Checks the stack or image that the path names. True: the request is answered. */
bool stack_key_refuse_path(struct req *r);
/* Checks the object that the path has been found to mean. MESH_E_FORBIDDEN. */
[[nodiscard]] int stack_key_check(const struct req *r, enum store_kind k, const void *obj, struct mesh_err *err);
/* The same for the task of a container. True: the request is answered. */
bool stack_key_refuse_task(struct req *r, const struct md_task *t);
/* Checks that a service is the stack's and has no privilege. r->store must be set. MESH_E_FORBIDDEN. */
[[nodiscard]] int stack_key_check_entry(const struct req *r, const struct md_service *svc, struct mesh_err *err);
/* May a list show the object? */
bool stack_key_sees(const struct req *r, enum store_kind k, const void *obj);
/* Returns the limit for admission, which is in `room`, or NULL for an administrator. r->store must be set. */
const struct stack_limit *stack_key_limit(const struct req *r, struct stack_limit *room);
/* Notes that the repository of this name has an image with this digest, so that a key may pin it. */
void stack_key_confirm_digest(struct api *api, const char *name, const char *digest);
/* Is the request a key's, which may pin the image only once its registry has confirmed the digest? */
bool stack_key_needs_confirmation(const struct req *r, const char *image);
