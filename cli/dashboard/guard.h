/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   decides which requests of a browser the dashboard takes: from which site, for which routes of the daemon.
 * Errors: MESH_E_FORBIDDEN or MESH_E_INVALID, with a text for the browser.
 * Pure:   no state.
 */
#pragma once

#include "base/core/err.h"
#include "base/core/schema.h"

/* The content policy of every answer. */
#define GUARD_POLICY                                                                                                   \
	"default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; font-src 'self'; "             \
	"connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "                            \
	"require-trusted-types-for 'script'"

struct guard_site {
	bool tls;
	struct str_list names; /* by which browsers may call it, without ports; IPv6 addresses without brackets */
};
/* Headers; NULL: absent. */
struct guard_headers {
	const char *host, *origin, *fetch_site;
};

/* Splits "name:port", "[::1]:port" or a name alone. port: 0 without one. False: it is none of these. */
bool guard_split_host(const char *text, char name[256], unsigned *port);
/* Another name means that a site has pointed its own name at this machine. Any port counts, as ssh -L may change it. */
[[nodiscard]] int guard_host(const struct guard_site *site, const char *host, struct mesh_err *err);
/* Does the request come from the dashboard's own page? needs_origin: browsers send Origin with such a request. */
[[nodiscard]] int guard_origin(const struct guard_site *site, const struct guard_headers *h, bool needs_origin,
                               struct mesh_err *err);
/* May the page send this to the daemon? target: path and query, still escaped. */
[[nodiscard]] int guard_route(const char *method, const char *target, bool read_only, struct mesh_err *err);
/* Is this the start of an exec, which a stream sends as POST? */
bool guard_is_terminal(const char *target);
/* Copies TOKEN from the subprotocols of a WebSocket, "mesh, token.TOKEN". "" if there is none. */
void guard_protocol_token(const char *header, char *out, size_t size);
