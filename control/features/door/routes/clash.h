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
 * A service whose labels do not go with mine on this host; NULL: none. self: the id of the service that mine is of, ""
 * for a new one. *why says what they disagree on, and what to do; the caller frees it. why may be NULL.
 */
const struct md_service *route_rival(const struct store *s, const char *self, const struct md_http *mine,
                                     const char *host, char **why);
/* The same among the services that are older than svc, which then does not get the name. */
const struct md_service *route_older_rival(const struct store *s, const struct md_service *svc,
                                           const struct md_http *mine, const char *host, char **why);
/* Checks one route of a service against those before it. */
int route_check_own(const struct md_http *all, const struct md_http *r, const char *host,
                    struct mesh_err *err) MESH_MUST_CHECK;
/* Cheap. False: the service has no name of these routes. */
bool route_may_share(const struct md_service *other, const struct md_http *all);
