/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps a path protected whichever route takes its requests (docs/reference/routes.md). Where a route goes before a
 *       protected one, it gets a variant: a copy for the requests that both match, with the other's protections. The proxy
 *       tries a route's variants just before the route. Pure.
 */
#pragma once

#include "base/spec/routes/route.h"
#include "control/manager/store/store.h"

/* Appends the variants of all routes of svc to all->further. Each has the name of its route. */
void route_add_variants(const struct store *s, const struct md_service *svc, struct md_http *all);
/* This is a cheap test. If it returns false, the service's routes get no protection of another service. */
bool route_may_inherit(const struct md_service *svc);
/* Returns route_rank for r, which is one of all and may be a variant. */
char *route_rank_in(const struct md_service *svc, const struct md_http *all, const struct md_http *r, const char *path);
/*
 * Returns a value of auth.forward with the full name of the service that it means under these labels. The caller frees
 * it.
 */
char *route_login_url(const struct store *s, const struct str_map *labels, const char *value);
