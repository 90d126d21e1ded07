/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the volume or folder that a service has now in place of a saved one. Pure. */
#pragma once

#include <jansson.h>

#include "base/core/schema.h"

struct successor {
	const char *service, *target; /* This mount has it. All three are borrowed from the services. */
	const char *source;           /* It is a path or the name of a volume, and NULL if there is no successor. */
	bool is_same_data;            /* The service had the saved folder, and a node has seen that move here. */
};

/*
 * services and volumes are the arrays of /services and /_mesh/volumes, and may be NULL. saved is a path or a name. mounts has
 * "SERVICE TARGET" for each mount that is known to have had it.
 */
struct successor successor_find(const json_t *services, const json_t *volumes, const char *saved,
                                const struct str_list *mounts);
/* Adds "SERVICE TARGET" for each mount of the services that has this path or name. */
void successor_list_mounts(const json_t *services, const char *saved, struct str_list *out);
