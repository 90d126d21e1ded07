/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what a service asks of the front door: its labels mesh.http.*, and the syntax of names and paths.
 * Owner:  md_http_fini frees what md_http_parse filled, also after a failure.
 * Pure:   no state.
 * Errors: MESH_E_INVALID; err names the label, the value and what is allowed.
 */
#pragma once

#include "base/core/err.h"
#include "base/core/schema.h"

#define MD_LABEL_HTTP "mesh.http."               /* begins the labels of the main route */
#define MD_LABEL_HTTP_ROUTES "mesh.http.routes." /* with a name and a dot, begins those of a further one */
#define MD_LABEL_HTTP_HOST "mesh.http.host"
#define MD_LABEL_HTTP_PATH "mesh.http.path"
#define MD_LABEL_HTTP_PORT "mesh.http.port"
#define MD_LABEL_HTTP_PROTOCOL "mesh.http.protocol"
#define MD_LABEL_HTTP_PROXY_PROTOCOL "mesh.http.proxy-protocol"
#define MD_LABEL_HTTP_TLS "mesh.http.tls"
#define MD_LABEL_HTTP_CERTIFICATE "mesh.http.certificate"
#define MD_LABEL_HTTP_ISSUER "mesh.http.issuer"
#define MD_LABEL_HTTP_INTERNAL "mesh.http.internal" /* belongs to no route */

#define DOOR_HTTP_PORT 80
#define DOOR_HTTPS_PORT 443
#define DOOR_HOST_MAX 253 /* characters */
#define DOOR_PATH_MAX 200
#define DOOR_HOSTS_MAX 100 /* of one service */
#define DOOR_PATHS_MAX 16
#define DOOR_INTERNAL_PORTS_MAX 8

/* What the proxy speaks to a task. */
enum door_protocol : int { DOOR_HTTP, DOOR_H2C, DOOR_PROTOCOL_MAX };
extern const struct sch_enum door_protocol_names; /* "http", "h2c" */

/* The version of the PROXY header with which a connection to a task begins. */
enum door_proxy_protocol : int { DOOR_PROXY_OFF, DOOR_PROXY_V1, DOOR_PROXY_V2, DOOR_PROXY_PROTOCOL_MAX };
extern const struct sch_enum door_proxy_protocol_names; /* "off", "v1", "v2" */

enum door_tls : int {
	DOOR_TLS_ON,          /* the proxy ends TLS on port 443; port 80 redirects there */
	DOOR_TLS_OPTIONAL,    /* both ports serve */
	DOOR_TLS_OFF,         /* only port 80 serves, and the name gets no certificate */
	DOOR_TLS_PASSTHROUGH, /* the task ends TLS; the proxy chooses by SNI. Port 80 redirects */
	DOOR_TLS_MAX
};
extern const struct sch_enum door_tls_names; /* "on", "optional", "off", "passthrough" */

/* Who signs a certificate that the user does not give. */
enum md_issuer : int { MD_ISSUER_AUTO, MD_ISSUER_ACME, MD_ISSUER_CLUSTER, MD_ISSUER_MAX };
extern const struct sch_enum md_issuer_names; /* "auto", "acme", "cluster" */

/* One route. */
struct md_http {
	struct str_list hosts; /* each passes door_host_is_valid; none: the service has no name */
	struct str_list paths; /* each passes door_path_is_valid; "/" alone if it has names and no label */
	uint32_t port;         /* of the task; 0: the one that it listens on */
	enum door_protocol protocol;
	enum door_proxy_protocol proxy_protocol;
	enum door_tls tls;
	struct str_list secrets; /* names of one or two secrets that together hold the user's chain and key as PEM */
	enum md_issuer issuer;
	char *name;                       /* of a further route; NULL: the main one */
	struct str_map options;           /* base/spec/routes/options.h; sorted, with the inherited ones */
	SCH_LIST(struct md_http) further; /* only the main route has them; their port 0 is that of the main one */
	/* Only a variant has these, which md_http_parse never makes (control/features/door/routes/variants.h). */
	char *base_path;      /* the path of its route that it lies under */
	struct str_list also; /* "KEY=VALUE": rules that must hold besides those in options */
};

/* Visits the main route, and then the further ones. */
#define MD_HTTP_EACH(h, r) for (const struct md_http *r = (h); r; r = md_http_next(h, r))
static inline const struct md_http *md_http_next(const struct md_http *h, const struct md_http *r)
{
	size_t i = r == h ? 0 : (size_t)(r - h->further.v) + 1;
	return i < h->further.n ? &h->further.v[i] : NULL;
}

/* Reads the labels mesh.http.*. */
[[nodiscard]] int md_http_parse(const struct str_map *labels, struct md_http *out, struct mesh_err *err);
void md_http_fini(struct md_http *h);
/* Has the service a name? */
static inline bool md_has_names(const struct str_map *labels)
{
	return smap_get(labels, MD_LABEL_HTTP_HOST) != NULL;
}
/* May the proxy send it requests? Without a name it gets those that the split of another service gives it. */
static inline bool md_behind_door(const struct str_map *labels)
{
	return md_has_names(labels) || smap_get(labels, MD_LABEL_HTTP_PORT);
}
/* Do the proxies balance the requests that tasks send to its virtual IPs? */
static inline bool md_has_internal(const struct str_map *labels)
{
	return smap_get(labels, MD_LABEL_HTTP_INTERNAL) != NULL;
}
/* May proxies call its tasks, for clients or for other tasks? */
static inline bool md_is_proxied(const struct str_map *labels)
{
	return md_behind_door(labels) || md_has_internal(labels);
}
struct md_internal {
	size_t n;
	uint32_t v[DOOR_INTERNAL_PORTS_MAX];
};
/* Reads the ports of mesh.http.internal. After a failure there are none. */
[[nodiscard]] int md_internal_parse(const struct str_map *labels, struct md_internal *out, struct mesh_err *err);
/* The number in mesh.http.port; 0: it has none. */
uint32_t md_http_port(const struct str_map *labels);
/* Does the proxy need a certificate for the names? */
static inline bool door_tls_ends_here(int tls)
{
	return tls == DOOR_TLS_ON || tls == DOOR_TLS_OPTIONAL;
}

/* Parts of a-z, 0-9, '-' and '_' between dots, without a dot at the end; the first part may be "*". Never an address. */
bool door_host_is_valid(const char *host);
/* Is name the host, or one that the wildcard host stands for? As in certificates, "*" is exactly one part. */
bool door_host_matches(const char *host, const char *name);
/* "/", or segments of letters, digits and "-._~" without a slash at the end. "/api" takes /api and /api/x, not /apis. */
bool door_path_is_valid(const char *path);
/* Does a route with the second path match the first one? Both are valid. */
bool door_path_is_under(const char *path, const char *prefix);
