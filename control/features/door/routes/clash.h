/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  which services cannot have the same name. Admission refuses the second one. Requests at the same moment, or a
 *        rollback that the leader begins, can still store both: then the older service has the name.
 * Pure.
 */
#pragma once

#include "base/spec/routes/route.h"
#include "control/manager/store/store.h"

/*
 * Returns a service whose routes clash with mine on this host, or NULL. self is the id of the service that mine belongs
 * to, or "" for a new one. Unless why is NULL, it gets what they disagree on, and what to do; the caller frees that.
 */
const struct md_service *route_rival(const struct store *s, const char *self, const struct md_http *mine,
                                     const char *host, char **why);
/* Works like route_rival among the services that are older than svc. If there is one, svc does not get the name. */
const struct md_service *route_older_rival(const struct store *s, const struct md_service *svc,
                                           const struct md_http *mine, const char *host, char **why);
/* Checks one route of a service against those before it. */
[[nodiscard]] int route_check_own(const struct md_http *all, const struct md_http *r, const char *host,
                                  struct mesh_err *err);
/* This is a cheap test. If it returns false, the other service has no name of these routes. */
bool route_may_share(const struct md_service *other, const struct md_http *all);
