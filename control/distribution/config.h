/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: reads an image's configuration (OCI image spec, Docker image spec v1.2) from JSON. The input is untrusted; its
 *       size is limited.
 */
#pragma once

#include "control/model/gojson_read.h"
#include "control/model/objects/container_spec.h"

struct image_config { /* what meshd reads from an image's configuration */
	struct str_list entrypoint, cmd, env;
	char *user, *dir, *stop_signal;
	struct str_list exposed; /* "8000/tcp" */
	struct str_list volumes;
	struct str_map labels;
	struct str_list layers; /* digests of the uncompressed layers, lowest first */
	struct md_health *health;
	char *architecture, *os;
	char *author, *comment;
	struct str_list on_build;
	char *parent; /* id of the image that docker commit or build made it from; may be NULL, or not on this node */
	int64_t created;
};

/* out must be zeroed. The caller clears it with image_config_clear, also after an error. */
[[nodiscard]] int image_config_parse(const char *json, size_t n, struct image_config *out, struct mesh_err *err);
/*
 * The same for the file of a stored image. Values of a wrong type are left out, because an earlier release may have
 * accepted them. Such a User is taken as its JSON text: a number is that user, and anything else names none.
 */
[[nodiscard]] int image_config_load(const char *path, struct image_config *out, struct mesh_err *err);
/* The JSON of a stored image's configuration, with its keys in their usual spelling. NULL: it cannot be read. */
json_t *image_config_tree(const char *path);
void image_config_clear(struct image_config *c);

/* Parses untrusted JSON of at most 4 MiB. what: its name in error messages. NULL: err says what is wrong. */
json_t *image_json_parse(const char *json, size_t n, const struct go_field *type, const char *what,
                         struct mesh_err *err);

/* The fields of X-Registry-Auth. */
extern const struct go_field image_auth_fields[];
/* The registry that a serveraddress means, as in the names of images: "docker.io" for NULL too. The caller frees. */
char *image_auth_host(const char *address);

/*
 * Converts X-Registry-Auth (base64 JSON with username and password, or an identitytoken; NULL for none) to an authfile
 * for one registry. Credentials whose serveraddress is another registry are left out. The caller wipes and frees *out.
 */
[[nodiscard]] int image_auth_file(const char *host, const char *header, char **out, struct mesh_err *err);

/*
 * Returns the credentials for the registry of an image, as X-Registry-Auth, from X-Registry-Config (base64 JSON with those of several
 * registries). NULL: there are none. The caller wipes and frees them.
 */
char *image_auth_of(const char *config, const char *ref);
/* X-Registry-Auth as X-Registry-Config. NULL: it is NULL, or names no registry. The caller wipes and frees it. */
char *image_auth_as_config(const char *auth);
