/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: reads an image's configuration (OCI image spec, Docker image spec v1.2) from JSON. The input is untrusted; its
 *       size is limited.
 */
#ifndef CONTROL_AGENT_IMAGE_IMAGE_CONFIG_H
#define CONTROL_AGENT_IMAGE_IMAGE_CONFIG_H

#include "control/agent/image/images.h"

/* out must be zeroed. The caller clears it with image_config_clear, also after an error. */
int image_config_parse(const char *json, size_t n, struct image_config *out, struct mesh_err *err) MESH_MUST_CHECK;
void image_config_clear(struct image_config *c);

/* Parses untrusted JSON of at most 4 MiB. what: its name in error messages. NULL: err says what is wrong. */
struct json_t;
struct json_t *image_json_parse(const char *json, size_t n, const char *what, struct mesh_err *err);

/* Appends what text (base64 or base64url) stands for, up to its first invalid character. */
void image_base64_decode(const char *text, struct buf *out);
void image_base64_encode(const char *text, struct buf *out);

/*
 * Converts X-Registry-Auth (base64 JSON with username and password, or an identitytoken; NULL for none) to an authfile
 * for one registry, as skopeo reads it. The caller wipes and frees *out.
 */
int image_auth_file(const char *host, const char *header, char **out, struct mesh_err *err) MESH_MUST_CHECK;

/*
 * Returns the credentials for the registry of an image, as X-Registry-Auth, from X-Registry-Config (base64 JSON with those of several
 * registries). NULL: there are none. The caller wipes and frees them.
 */
char *image_auth_of(const char *config, const char *ref);

#endif
