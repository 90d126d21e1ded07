/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the routes under /_mesh/, which Docker does not have (docs/reference/api.md). */
#pragma once

#include "control/api/common/handler.h"

api_handler api_mesh_stats, api_mesh_trace, api_mesh_doctor, api_mesh_network_update, api_mesh_node,
	api_mesh_node_inspect, api_mesh_encryption, api_mesh_service_inspect, api_mesh_backup, api_mesh_restore,
	api_mesh_user_list, api_mesh_user_add, api_mesh_stack_user_add, api_mesh_user_remove;
api_handler api_mesh_why, api_mesh_why_anonymous;
api_handler api_mesh_dashboard_certificate, api_mesh_ticket_create, api_mesh_ticket_check;
api_handler api_mesh_service_history, api_mesh_refusals;

/* ---- stats.c: one question to all nodes ---- */

/* Writes the whole answer. records: node id -> its JSON text; errors: node id -> why it has none. */
typedef void (*api_collected)(struct jw *w, const struct store *s, const struct map *records, const struct map *errors);
/* Asks all nodes (control/meshd/worker/serve_uv.c) and answers the request within two seconds. */
void api_collect(struct req *r, const char *what, const struct str_list *args, api_collected write);
/* The same with another limit. */
void api_collect_for(struct req *r, uint64_t ms, const char *what, const struct str_list *args, api_collected write);
/* The same for a function that needs the request, and answers it. */
typedef void (*api_collected_for)(struct req *r, const struct store *s, const struct map *records);
void api_collect_then(struct req *r, uint64_t ms, const char *what, const struct str_list *args,
                      api_collected_for answer);
/* The same for a call whose records are in the binary form of this schema. `answer` gets them as JSON. */
struct rpc_question;
void api_collect_binary(struct req *r, const struct rpc_question *q, const struct schema *schema,
                        api_collected_for answer);
/* Writes {"Nodes":[...]}: for each node its ID, its Hostname, and an Error or its record under key. */
void api_collect_write(struct jw *w, const struct store *s, const struct map *records, const struct map *errors,
                       const char *key);
/* Why the node has no record; NULL: it has one. */
const char *api_collect_error(const struct map *records, const struct map *errors, const char *node);
/* Fills disks with node id -> struct wire_volumes, from the answers to WIRE_VOLUMES_CALL. */
void api_disks_init(struct map *disks, const struct map *records);
void api_disks_fini(struct map *disks);

/* ---- lists.c ---- */

api_handler api_mesh_task_list, api_mesh_images_of_nodes;
/* Writes a node's part of GET /_mesh/images. im may be NULL. */
struct images;
void api_images_tell(struct images *im, struct jw *w);
void api_mesh_drill(struct req *r);
