/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   names of images and registries, and the credentials for registries. These are in config.json, or with the
 *         credential helper that it names (docker-credential-NAME), as docker's client keeps them.
 * Owner:  results belong to the caller.
 * Errors: a helper that fails while credentials are read gives a warning on stderr, because public images need none.
 */
#pragma once

#include <jansson.h>

#include "base/core/err.h"

#define REGISTRY_HUB "https://index.docker.io/v1/"

/* Returns the image's name, with ":latest" if it has no tag. */
char *image_with_tag(const char *image);
/* The name under which credentials are kept: "host[:port]" of an address, or REGISTRY_HUB, also for "". */
char *registry_server(const char *address);
/* The same for the registry in an image's name. */
char *registry_of(const char *image);

/* The credentials for a registry_server() as the API takes them; NULL when there are none. */
json_t *registry_credentials(const char *server);
/* The value of X-Registry-Auth for an image; NULL when there is none. */
char *registry_auth(const char *image);
/* The value of X-Registry-Config: the credentials of all registries. */
char *registry_config(void);

/* Keeps credentials, which are in the form of the API. Returns 1 if they are in config.json itself, else 0. */
[[nodiscard]] int registry_store(const json_t *credentials, struct mesh_err *err);
/* MESH_E_NOT_FOUND: there are no credentials for the server. */
[[nodiscard]] int registry_erase(const char *server, struct mesh_err *err);
