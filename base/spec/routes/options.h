/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the table of a route's options (docs/reference/routes.md), and the syntax of their values. An option's key is its
 *         label without "mesh.http." or "mesh.http.routes.NAME.". Admission and each node check them by the same table.
 * Pure:   no state.
 * Errors: MESH_E_INVALID; err names the label, the value and what is allowed.
 */
#pragma once

#include "base/spec/routes/regex.h"

#define DOOR_MATCH "match." /* begins the keys of the rules that choose a route */
#define DOOR_SOURCES "sources"
#define DOOR_SOURCE_VPN "vpn"   /* among the sources: the peers that were granted a network of the service */
#define DOOR_SOURCE_PEER "vpn:" /* among the sources: the peer whose name follows */
#define DOOR_AUTH_BASIC "auth.basic"
#define DOOR_AUTH_FORWARD "auth.forward"
#define DOOR_AUTH_CLIENT "auth.client"
#define DOOR_HTTP2 "http2"
#define DOOR_TIMEOUT "timeout"
#define DOOR_TIMEOUT_WEBSOCKET "timeout.websocket"
#define DOOR_BACKEND_TLS "backend.tls"
#define DOOR_BACKEND_ROOT "backend.tls.root"
#define DOOR_BACKEND_NAME "backend.tls.name"
#define DOOR_HEADER_BYTES_MAX 8192 /* that the options of a route add to a message */

/* route: the name of a further one, for errors; may be NULL. */
[[nodiscard]] int door_options_check(const char *route, const struct str_map *options, struct mesh_err *err);
/* Adds the protections and the TLS to tasks of the main route, about which a further one is silent, and removes those that it sets to "none". */
void door_options_inherit(struct str_map *options, const struct str_map *from);
void door_options_sort(struct str_map *options);
/* Is key the option, or one below it? */
bool door_option_is(const char *key, const char *option);
bool door_options_authenticate(const struct str_map *options);
/* Do they keep some clients out? */
bool door_options_protect(const struct str_map *options);
/* Do their sources name the VPN, or a peer of it? */
bool door_options_name_peers(const struct str_map *options);
/* The rules of sorted options, as "match.method=GET match.path=^/x"; "": none. The caller frees. */
char *door_options_rules(const struct str_map *options);
/* Appends each rule as "KEY=VALUE". */
void door_options_list_rules(const struct str_map *options, struct str_list *out);
/* Can no request match both lists of rules? Only methods are compared. */
bool door_rules_exclude(const struct str_list *a, const struct str_list *b);
/* Appends the key of each option that keeps clients out. */
void door_protections(struct str_list *out);
/* Replaces one of these, and the options that need it, by those in from. */
void door_options_replace(struct str_map *options, const char *protection, const struct str_map *from);

/* The rest reads values. */

/* Appends the parts of "a,b c". value may be NULL. */
void door_option_list(const char *value, struct str_list *out);
uint32_t door_option_number(const struct str_map *options, const char *key, uint32_t otherwise);

/* False: the option has no valid expression. Free out also then. */
bool door_option_regex(const char *key, const char *value, struct door_regex *out);

struct door_rate {
	uint32_t requests;
	int64_t period_ns;
};
[[nodiscard]] int door_rate_parse(const char *value, struct door_rate *out, struct mesh_err *err);

/* A redirect or a rewrite. Free it also after a failure. */
struct door_replace {
	struct door_regex from;
	struct buf to; /* of door_regex_replacement */
	bool permanent;
};
[[nodiscard]] int door_replace_parse(const char *value, struct door_replace *out, struct mesh_err *err);
void door_replace_fini(struct door_replace *r);
#define CLEAN_REPLACE __attribute__((cleanup(door_replace_fini)))

struct door_auth_url {
	char service[128];
	uint32_t port;      /* 0: the one at which the proxy calls its tasks anyway */
	const char *target; /* path and query; borrows from the value */
};
[[nodiscard]] int door_auth_url_parse(const char *value, struct door_auth_url *out, struct mesh_err *err);
