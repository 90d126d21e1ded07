/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what all handlers use beside the request: the store, changes to it, and long lists. */
#pragma once

#include "control/api/access/access.h"
#include "control/api/common/events.h"
#include "control/api/common/ops.h"
#include "control/manager/admission/rpc_error.h"

enum {
	R_MANAGER = R_READ_ONLY << 1, /* 503 unless this node is a manager; r->store is set */
	R_FRESH = R_MANAGER << 1,     /* reads the store if this node has one: waits until it is fresh */
	/* A change that depends on no other object: tried on the store as it is, refused only on a fresh one. */
	R_TRY = R_FRESH << 1,
	R_STARTED = R_TRY << 1,     /* waits while the container of its path is being made or started */
	R_WEBHOOK = R_STARTED << 1, /* its body is not parsed */
	R_BACKUP = R_WEBHOOK << 1,  /* a backup or a restore, for which a reboot waits */
};

api_handler api_events, api_service_logs, api_task_logs;

/* ---- changes to the store (change.c) ---- */

/* Puts changes into tx. Called again when another change came first. Nonzero: the request fails with this error. */
typedef int (*change_fn)(struct req *r, struct store_tx *tx, struct mesh_err *err);
void req_change(struct req *r, change_fn build, void (*finish)(struct req *r));
/* For finish: 200 and 204 without a body. */
void req_reply_ok(struct req *r);
void req_reply_no_content(struct req *r);
/* Compares ?version=N with the object's version. */
[[nodiscard]] int api_check_version(struct req *r, const struct md_meta *meta, struct mesh_err *err);
/* The object that api_find finds. NULL: it has answered with the error. */
const void *need_object(struct req *r, enum store_kind k);
/* Finds the object that the request's first argument names. */
[[nodiscard]] int api_find(struct req *r, enum store_kind k, const void **out, struct mesh_err *err);
/* Sets the engine's error text for a node that is not a manager. */
int api_not_manager(struct api *a, struct mesh_err *err);
void api_new_id(struct api *a, char out[MESH_ID_LEN + 1]);
void api_new_hex(struct api *a, char out[65]);
void api_local(struct api *a, struct api_local_state *out);
/* NULL when this node has no agent. */
struct agent *api_agent(struct api *a);

/* ---- list_uv.c: objects of the store as a JSON list, written in pieces when it is long ---- */

struct list;
typedef void (*list_write_fn)(struct jw *w, const struct store *s, const void *obj, uint64_t how);
struct list *list_new(enum store_kind kind, list_write_fn write, uint64_t how);
void list_add(struct list *l, const void *obj);
void req_reply_list(struct req *r, struct list *l);
