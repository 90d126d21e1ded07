/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: names of images, and credentials for registries from the file of docker login. The caller frees the results. */
#pragma once

/* Returns the image's name, with ":latest" if it has no tag. */
char *image_with_tag(const char *image);
/* The value of X-Registry-Auth for an image, from ~/.docker/config.json; NULL when there is none. */
char *registry_auth(const char *image);
/* The value of X-Registry-Config: the credentials of all registries in that file. */
char *registry_config(void);
