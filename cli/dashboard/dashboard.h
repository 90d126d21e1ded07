/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the parts of "meshctl dashboard" share (docs/internals/dashboard.md).
 * Life:   struct dashboard is filled before the server starts, and lives until the process ends.
 * Thread: any, unless a function says otherwise.
 */
#pragma once

#include "cli/core/api.h"
#include "cli/dashboard/guard.h"
#include "cli/dashboard/server.h"
#include "cli/dashboard/sessions.h"

struct dashboard {
	const struct command *root; /* of meshctl */
	const char *host;           /* the daemon */
	char *context;              /* that named it; NULL: -H or the environment did */
	char prefix[16];            /* "/v1.47" */
	struct guard_site site;     /* with TLS it serves a team */
	unsigned port;
	bool read_only; /* for everybody */
	int64_t since;  /* clock_mono_ns() */
	struct sessions *sessions;
};

/* ---- routes.c: checks each request, and calls the parts below ---- */

extern const struct server_ops dashboard_routes;

/* ---- relay.c: requests to the daemon ---- */

/* req->path is without the version. Keeps a few connections. MESH_E_TIMEOUT also for an answer that does not end. */
[[nodiscard]] int relay_call(const struct dashboard *d, const struct http_request *req, int *status, struct buf *body,
                             struct mesh_err *err);
/* The header that takes from a request what this session may not do; NULL: none. The caller frees it. */
char *relay_rights(const struct session *who);
void relay_request(const struct dashboard *d, const struct session *who, struct request *r, const char *target);

/* ---- stream.c: an answer that goes on, or a terminal, in a WebSocket ---- */

void stream_request(const struct dashboard *d, const struct session *who, struct request *r, const char *target);

/* ---- run.c: the page's actions, as commands of meshctl ---- */

void run_request(const struct dashboard *d, const struct session *who, struct request *r);

/* ---- team.c: users of the cluster ---- */

/* Prints a link to the dashboard at url. user "": the caller. On the main thread. */
[[nodiscard]] int team_link(struct cli *c, const char *url, const char *user, bool read_only, struct mesh_err *err);
/* A new key, and a certificate of the cluster for these names. Both PEM, and the caller's. On the main thread. */
[[nodiscard]] int team_certificate(struct cli *c, const struct str_list *names, char **cert, char **key,
                                   struct mesh_err *err);
/* Uses a ticket up, and fills in whose it is. host: the request's. MESH_E_UNAUTHORIZED: it opens nothing. */
[[nodiscard]] int team_enter(const struct dashboard *d, const char *ticket, const char *host, struct session *who,
                             struct mesh_err *err);
/* Ends the sessions of users who were removed, replaced or have expired. */
void team_review(const struct dashboard *d);

/* ---- browser.c: the browser of this machine ---- */

/* Starts $BROWSER or xdg-open, and does not wait for it. False: there is no screen or no such program. */
bool browser_open(const char *link);
/* The user whose program has connected from peer to this port of 127.0.0.1; ANY_UID if that is not known. */
uid_t browser_owner(const struct sockaddr *peer, unsigned port);

/* ---- the page's files, which embed.sh turns into a C file ---- */

struct page_file {
	const char *path; /* "/index.html"; NULL ends the table */
	const char *begin, *end;
};
extern const struct page_file page_files[];
