/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/routes/delta.h"

#include "control/model/routes/setup.h"
#include "dataplane/state/state.h"

static const char *const match_text[] = { "header", "cookie", "range" };
const struct sch_enum door_match_names = { match_text, DOOR_MATCH_MAX };
static const char *const kind_text[] = { "route", "cert", "settings", "internal" };
static const struct sch_enum kind_names = { kind_text, DOOR_KIND_MAX };

#define T door_target
SCHEMA(SF(1, ID, "service", service, 0),
       SF(2, STR, "name", name, 0),
       SF(3, U32, "weight", weight, 0),
       SF(4, STR, "vip", vip, 0),
       SF(5, BOOL, "sleeps", sleeps, 0),
       SF(6, U32, "port", port, 0),
       SF(7, BOOL, "closed", closed, 0),
       SF(8, STRS, "clients", clients, 0),
       SF(12, BOOL, "avoids_errors", avoids_errors, 0));
#undef T
#define T door_rule
SCHEMA(SF_ENUM(1, "match", match, &door_match_names, 0),
       SF(2, STR, "name", name, 0),
       SF(3, STR, "value", value, 0),
       SF(4, ID, "service", service, 0));
#undef T
#define T door_earlier
static SCHEMA(SF(1, STRS, "tasks", tasks, 0),
       SF(2, U32, "port", port, 0),
       SF_ENUM(3, "protocol", protocol, &door_protocol_names, 0),
       SF_ENUM(4, "proxy_protocol", proxy_protocol, &door_proxy_protocol_names, 0),
       SF(5, MAP, "options", options, 0),
       SF(6, STR, "roots", roots, 0));
#undef T
#define T door_check
static SCHEMA(SF(1, ID, "task", task, 0), SF(2, U32, "port", port, 0));
#undef T
#define T door_route
static const struct schema inner_route_schema;
static const struct sch_field route_fields[] = {
	SF(1, ID, "service", service, 0),
	SF(2, STR, "name", name, 0),
	SF(3, STRS, "hosts", hosts, 0),
	SF(4, STRS, "paths", paths, 0),
	SF_ENUM(5, "protocol", protocol, &door_protocol_names, 0),
	SF_ENUM(6, "tls", tls, &door_tls_names, 0),
	SF_LIST(7, "targets", targets, door_target, 0),
	SF_LIST(8, "rules", rules, door_rule, 0),
	SF(9, U32, "affinity_s", affinity_s, 0),
	SF(10, STRS, "sources", sources, 0),
	SF(11, STRS, "addresses", addresses, 0),
	SF(12, BOOL, "encrypted", encrypted, 0),
	SF_ENUM(13, "local", local, &dp_local_names, 0),
	SF_ENUM(30, "proxy_protocol", proxy_protocol, &door_proxy_protocol_names, 0),
	SF(31, BOOL, "by_load", by_load, 0),
	SF(40, STR, "base_path", base_path, 0),
	SF(41, STR, "within", within, 0),
	SF(42, STRS, "also", also, 0),
	SF(20, STR, "route_name", route_name, 0),
	SF(21, U32, "port", port, 0),
	SF(22, MAP, "options", options, 0),
	SF(23, BYTES, "users", users, SCH_SECRET),
	SF_PTR(24, "auth", auth, door_target, 0),
	SF(26, STR, "roots", roots, 0),
	SF(32, STR, "authority", authority, 0),
	SF_LIST(33, "earlier", earlier, door_earlier, 0),
	SF_LIST(34, "checks", checks, door_check, 0),
	SF(50, ID, "network", network, 0),
	SF(51, STRS, "near", near, 0),
	SF(52, STRS, "peers", peers, 0),
	SF_SUB(25, LIST_OF, "routes", routes, door_route, &inner_route_schema, 0), /* stays the last row */
};
const struct schema door_route_schema = { "door_route", sizeof(struct T), route_fields, ARRAY_SIZE(route_fields) };
/* It lacks the last field, so a message cannot nest routes deeper. */
static const struct schema inner_route_schema = { "door_inner_route", sizeof(struct T), route_fields,
	                                          ARRAY_SIZE(route_fields) - 1 };
#undef T
#define T door_cert
SCHEMA(SF(1, ID, "id", id, 0), SF(2, STRS, "hosts", hosts, 0), SF(3, BYTES, "pem", pem, SCH_SECRET));
#undef T
#define T door_settings
SCHEMA(SF(1, STR, "thumbprint", thumbprint, 0),
       SF_PTR(2, "setup", setup, md_door_setup, 0),
       SF(3, MAP, "webhooks", webhooks, SCH_SECRET),
       SF(4, STRS, "tokens", tokens, 0),
       SF(5, BOOL, "only_tokens", only_tokens, 0));
#undef T
#define T door_change
SCHEMA(SF_ENUM(1, "kind", kind, &kind_names, 0),
       SF(2, BOOL, "del", del, 0),
       SF_PTR(3, "route", route, door_route, 0),
       SF_PTR(4, "cert", cert, door_cert, 0),
       SF_PTR(5, "settings", settings, door_settings, 0));
#undef T
#define T door_delta
SCHEMA(SF_LIST(1, "changes", changes, door_change, 0));
#undef T
