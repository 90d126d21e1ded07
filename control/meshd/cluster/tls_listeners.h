/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the API for users on other machines (--api): opens its listeners, and adds and removes users. */
#pragma once

#include "control/meshd/node/meshd.h"

[[nodiscard]] int tls_listeners_open(struct meshd *m, struct mesh_err *err);
/* The cluster, or this node's role in it, has changed. */
void tls_listeners_follow(struct meshd *m);
void tls_listeners_close(struct meshd *m);
[[nodiscard]] int tls_listeners_user_add(void *arg, struct md_cluster *c, const char *name,
                                         const struct api_user_request *r, struct api_user_made *out,
                                         struct mesh_err *err);
bool tls_listeners_user_remove(void *arg, struct md_cluster *c, const char *name);
