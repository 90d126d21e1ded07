/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: gives a stack's services its own builds, and keeps the builds of other stacks from them. service is an element of
 *       the plan, and spec is the copy of its body that the release sends. running is the spec that it has now, or NULL.
 */
#pragma once

#include "cli/stack/release/steps.h"

/* Pins the image with this id under the stack's own name. Returns false if the daemon does not have it. */
bool own_pin(struct steps *s, const json_t *service, json_t *spec, const json_t *running, const char *id);
/* *out borrows a spec of the newest release that has the stack's build of the service's image, or is NULL. */
[[nodiscard]] int own_released(struct steps *s, const json_t *service, const json_t **out, struct mesh_err *err);
/* For a service whose image the file does not build: pins that build, if there is one. */
[[nodiscard]] int own_keep_released(struct steps *s, const json_t *service, json_t *spec, bool *kept,
                                    struct mesh_err *err);
/*
 * For a deploy that builds nothing, of a service whose image the file builds: pins the stack's earlier build. *taken
 * stays false if there is none, or if somebody has given the file's name to a newer image.
 */
[[nodiscard]] int own_take_earlier(struct steps *s, const json_t *service, json_t *spec, const json_t *running,
                                   bool *taken, struct mesh_err *err);
/* Refuses the service if its spec has come to name the build of another stack. */
[[nodiscard]] int own_check(struct steps *s, const json_t *service, const json_t *spec, const json_t *running,
                            struct mesh_err *err);
