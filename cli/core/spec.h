/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   parses the values of service flags (--mount, --publish, --secret, ...) into JSON of the API. Pure.
 * Owner:  results are new references.
 * Errors: MESH_E_INVALID; in docker's words where it has the same error.
 */
#pragma once

#include <jansson.h>

#include "base/spec/label_places.h"
#include "cli/core/command.h"

/* Splits a comma-separated record like Go's encoding/csv: commas in quotes do not separate. */
[[nodiscard]] int csv_split(const char *text, struct str_list *out, struct mesh_err *err);
/* Splits --entrypoint and --args into words, like a shell. */
[[nodiscard]] int shell_split(const char *text, json_t **out, struct mesh_err *err);

/* Makes a path that begins with a dot absolute. The caller frees it. */
char *spec_host_path(const char *path);
[[nodiscard]] int spec_mount(const char *text, json_t **out, struct mesh_err *err);
/* Sets the BindOptions of a mount for "enabled", "disabled", "writable" or "readonly". */
[[nodiscard]] int spec_bind_recursive(json_t *mount, const char *v, struct mesh_err *err);
/*
 * Appends one PortConfig per port of a range. An address is in its member "HostIP", which the API does not have: see
 * ports_bind. choice: "8000-8010:80", any free port of a range, is valid; its end is in the member "LastPort".
 */
[[nodiscard]] int spec_publish(const char *text, bool choice, json_t *ports, struct mesh_err *err);
/* kind: "Secret" or "Config". Returns {"File":…, "<kind>Name":…}; the caller adds the id. */
[[nodiscard]] int spec_file_ref(const char *text, const char *kind, json_t **out, struct mesh_err *err);
/* Returns {"Target": name, "Aliases":…, "DriverOpts":…}; the name is replaced by an id later. */
[[nodiscard]] int spec_network(const char *text, json_t **out, struct mesh_err *err);
[[nodiscard]] int spec_ulimit(const char *text, json_t **out, struct mesh_err *err);
[[nodiscard]] int spec_preference(const char *text, json_t **out, struct mesh_err *err);
[[nodiscard]] int spec_generic_resource(const char *text, json_t **out, struct mesh_err *err);
/* "host:ip" -> "ip host". */
[[nodiscard]] int spec_host(const char *text, char **out, struct mesh_err *err);
[[nodiscard]] int spec_credential(const char *text, json_t **out, struct mesh_err *err);
/* key=value pairs as an object. Without "=" the value is empty. */
json_t *spec_labels(const struct str_list *pairs);
/* Warns of those that have no effect at this place, for requests whose answers have no warnings. */
void spec_warn_of_labels(const struct str_list *pairs, enum label_place place);
/* The variables of --env and --env-file as a list. Of several values for a name, the last one counts. */
[[nodiscard]] int spec_env(const struct str_list *files, const struct str_list *vars, json_t **out,
                           struct mesh_err *err);
/* "net_admin" -> "CAP_NET_ADMIN" */
char *spec_capability(const char *text);
/* The texts as an array. */
json_t *spec_list(const struct str_list *texts);
/* The values of --add-host as an array of "host:ip". */
json_t *spec_extra_hosts(const struct str_list *texts);
/* Appends to list what parse makes of each text. */
[[nodiscard]] int spec_each(const struct str_list *texts, int (*parse)(const char *, json_t **, struct mesh_err *),
                            json_t *list, struct mesh_err *err);
