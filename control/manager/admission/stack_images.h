/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: decides which digests a stack may pin. A node finds an image by its id under any name, so the repository in
 *       "shop:2@sha256:..." does not show whose image it is. Pure.
 */
#pragma once

#include "control/manager/store/store.h"

/* The manager knows this of a name with a digest. */
enum stack_pin {
	STACK_PIN_UNKNOWN,   /* It may be the id of any image of another node. */
	STACK_PIN_CONFIRMED, /* The registry of that repository, or another manager, has given it for a name there. */
	STACK_PIN_NAMED,     /* The manager's image with this id has a name in that repository. */
	STACK_PIN_FOREIGN,   /* That image has no such name. */
};

/* Has a service of the stack, an earlier spec of one, or a kept release this digest or id? */
bool stack_has_digest(const struct store *s, const char *stack, const char *digest);
/* service is the name of the service that gets the image, or NULL. An image without a digest needs no check. */
bool stack_may_pin(const struct store *s, const char *stack, const char *service, const char *image,
                   enum stack_pin pin);
