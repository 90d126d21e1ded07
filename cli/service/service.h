/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   creating and changing services; shared by service*.c.
 * Owner:  results are new references or heap strings of the caller.
 */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

extern const struct command service_create_command, service_inspect_command, service_logs_command,
	service_rebalance_command, service_split_command, service_update_command;

/* Why an autoscaled service has as many tasks as it has, as a sentence; NULL: it is not autoscaled. Caller frees. */
char *service_scale_text(const json_t *service);
bool service_has_split(const json_t *service);
/* Prints the parts of a service's split, one a line; nothing without a split. */
void service_split_print(struct cli *c, const json_t *service);

/* Turns the flags of "service create" into a ServiceSpec that has names where the API wants ids. Pure. */
[[nodiscard]] int service_spec_create(struct cli *c, json_t **out, struct mesh_err *err);
/* Applies the flags of "service update" to a spec from the daemon. Asks the daemon for the ids of new names. */
[[nodiscard]] int service_spec_update(struct cli *c, json_t *spec, struct mesh_err *err);
/* Replaces the names of networks, secrets and configs by ids from the daemon. */
[[nodiscard]] int service_references(struct cli *c, json_t *spec, struct mesh_err *err);
/* *headers: "X-Registry-Auth: …\r\n" with --with-registry-auth, else NULL. */
[[nodiscard]] int service_credentials(struct cli *c, const char *image, char **headers, struct mesh_err *err);
/* Adds the image's digest to its name; false when neither the registry nor the daemon knows it. */
bool service_resolve_image(struct cli *c, json_t *spec, const char *headers, struct mesh_err *why);
/* Did the tag come from a registry, for the daemon or for a service whose image is `had`? That may be "". */
bool service_image_is_from_registry(struct cli *c, const char *image, const char *had);
/* Adds ":latest" to an image without a tag; returns true. */
bool service_tag_image(json_t *spec);
[[nodiscard]] int service_rollback(struct cli *c, const char *name, const char *query, bool detach, bool quiet,
                                   struct mesh_err *err);
/* The task that is named by its id, as web.2, or as "service logs" names it; NULL if there is none. */
json_t *service_task_named(struct cli *c, const char *name);
[[nodiscard]] int service_restart_task(struct cli *c, const char *name, const json_t *task, struct mesh_err *err);
