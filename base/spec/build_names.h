/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the names of the images that stacks build. The name in a stack file may be that of other stacks too, so a build
 *        never gets it: stack "staging" builds "shop:1" as "localhost/staging/shop:1". Pure.
 * Owner: results belong to the caller.
 */
#pragma once

#include <stddef.h>

/* Returns the stack's own name for an image of its file, with a tag and without a digest. */
char *build_name(const char *stack, const char *image);
/* Is name, with a digest or without, what some stack calls its build of this image? */
bool build_name_is_of(const char *name, const char *image);
/* Is name, with a digest or without, one of this stack's own? */
bool build_name_is_in(const char *name, const char *stack);
/* Is name in the repository of this image of the stack's file, or in that of the stack's build of it? */
bool build_name_shares_repository(const char *name, const char *stack, const char *image);
/* Do both spell one name, as "shop" and "docker.io/library/shop:latest" do? Digests do not count. */
bool image_names_equal(const char *a, const char *b);
/*
 * May a push to the stack build on this image? It may on the stack's own builds, and on the repositories of the approved
 * images. An id, or the build of another stack, stands only for itself.
 */
bool build_name_may_use(const char *stack, const char *const *approved, size_t n, const char *image);
