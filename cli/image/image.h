/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the commands for images share. char * results belong to the caller. */
#pragma once

#include "cli/core/api.h"

/*
 * Sends req, whose answer is a sequence of JSON objects, and prints what they say to out; NULL: nowhere. id, unless
 * NULL, gets the id of an image that was built.
 */
[[nodiscard]] int image_messages(struct cli *c, struct http_request *req, FILE *out, char **id, struct mesh_err *err);
/* Pulls with the credentials of the image's registry. platform may be "". out: as above. */
[[nodiscard]] int image_pull(struct cli *c, const char *image, const char *platform, FILE *out, struct mesh_err *err);
/* Gives the image one more name. */
[[nodiscard]] int image_tag(struct cli *c, const char *image, const char *name, struct mesh_err *err);

/* Escapes an image name for a path; slashes and colons stay. */
char *image_path(const char *image);
/* Splits "repo:tag"; *tag is NULL without one. A colon before a slash belongs to a port: "localhost:5000/x". */
void image_split_tag(const char *ref, char **repo, char **tag);

/* Prints an item of "ImagesDeleted". */
void image_print_pruned(const json_t *item);

extern const struct command cmd_image_prune;
/* This is image_messages, and appends the names of a build's base images to bases, which may be NULL. */
[[nodiscard]] int image_build_messages(struct cli *c, struct http_request *req, FILE *out, char **id, json_t *bases,
                                       struct mesh_err *err);
