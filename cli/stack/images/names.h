/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: which service of a plan builds an image, and how a spec names the result. Pure. char * results belong to the caller. */
#pragma once

#include <jansson.h>

#define SPEC_IMAGE "TaskTemplate.ContainerSpec.Image"
#define SPEC_PLATFORMS "TaskTemplate.Placement.Platforms"

/* Returns the digest or id that pins an image, or "". */
const char *images_digest(const char *image);
/* Returns the image as the stack's file had it, or "". */
const char *images_named_in_file(const json_t *spec);
/* Is the name one of build.tags of this service? */
bool images_is_extra_tag(const json_t *service, const char *name);
/* Returns the service that builds the image of this one: itself, another of the plan, or NULL. */
const json_t *images_builder(const json_t *plan, const json_t *service);
/* Returns the name that the stack's build of this service's image has. */
char *images_own_name(const json_t *plan, const json_t *service);
/* Returns "name@digest". If running is that image under the file's name, it is returned, so that no task restarts. */
char *images_pin(const json_t *service, const char *name, const char *digest, const char *running);
