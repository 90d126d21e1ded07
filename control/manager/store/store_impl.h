/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the files of the store share: tables, indexes and decoded commands.
 *         Nobody outside control/manager/store includes this.
 * Owner:  the store owns rows and the objects in them; lists and indexes borrow.
 */
#pragma once

#include "control/manager/store/store.h"

/*
 * Objects in order of their creation (seq). Removal leaves a hole, which the next reader removes: a command that
 * deletes many objects does not move the list each time.
 */
struct store_olist {
	const void **v;
	uint64_t *seq;
	size_t n, cap, live;
};

struct store_row {
	void *obj;
	uint64_t seq;
	size_t bytes; /* encoded size */
};

struct store_table {
	struct map rows;   /* id -> struct store_row */
	struct map names;  /* name -> struct store_olist */
	struct map marked; /* "naming" for services, and the id of their service for members -> struct store_olist */
	struct store_olist all;
	bool borrowed; /* by a draft, from its base */
};

struct store_watcher {
	store_watch_fn fn; /* NULL: unregistered, removed after all callbacks */
	void *arg;
};

struct store_gone {
	void *obj;
	enum store_kind kind;
};

struct store {
	struct store_table tables[STORE_KIND_MAX];
	struct map tasks_of_service, tasks_of_node; /* id -> struct store_olist */
	uint64_t index, next_seq;
	size_t bytes;                       /* encoded size of all objects */
	unsigned pictures;                  /* taken and not dropped */
	struct VEC(struct store_gone) gone; /* replaced or deleted since the first of them; freed with the last */
	struct VEC(struct store_watcher) watchers;
	const struct store_events *calling; /* watchers are being called for these: no apply. Else NULL */
	const char *user;                   /* of the command that has caused them; may be NULL */
};

/* ---- rows and indexes (store.c) ---- */

struct md_meta *store_meta(void *obj);
bool store_names_unique(enum store_kind k);
struct store_row *store_row(const struct store *s, enum store_kind k, const char *id);
/* Takes obj; bytes: its encoded size. Returns the object it replaced, owned by the caller, or NULL. */
void *store_put(struct store *s, enum store_kind k, void *obj, size_t bytes);
/* Returns the object, owned by the caller. It must exist. */
void *store_remove(struct store *s, enum store_kind k, const char *id);
const struct store_olist *store_name_holders(const struct store *s, enum store_kind k, const char *name);

/* Frees an object that left the store, or keeps it for a picture that contains it (snapshot.c). */
void store_discard(struct store *s, enum store_kind k, void *obj);

/* Why this program must not use an object, or NULL (level.c). */
const char *store_unreadable(enum store_kind k, const void *obj);

/* ---- events (apply.c) ---- */

struct store_events VEC(struct store_event);
/* Calls every watcher for every event, then frees the old objects and the list. */
void store_emit(struct store *s, struct store_events *evs);

/* ---- commands (command.c) ---- */

/*
 * Format: u8 version, varint number of changes, then for each change:
 *   u8 op, u8 kind, u8 flags, varint base rev (not for create), varint length, bytes:
 *   the object by sch_encode, or for delete its id.
 */
#define STORE_COMMAND_VERSION 1
/* With this bit in the version, a varint length and the name of a user follow it. */
#define STORE_COMMAND_NAMES_USER 0x80
#define STORE_USER_MAX 64
enum store_op { STORE_OP_CREATE = 1, STORE_OP_UPDATE, STORE_OP_DELETE };
enum { STORE_FLAG_TOUCH = 1 << 0 };

struct store_change {
	enum store_op op;
	enum store_kind kind;
	bool touch;
	uint64_t base; /* rev of the object that was changed */
	void *obj;     /* owned; NULL for delete */
	size_t bytes;  /* encoded size, set by decoding */
	char id[MESH_ID_LEN + 1];
};
struct store_command {
	struct store_change *data;
	size_t len, cap;
	char user[STORE_USER_MAX + 1];
};

void store_change_encode(const struct store_change *c, struct buf *out);
/* MESH_E_CORRUPT or MESH_E_VERSION; cmd is empty then. */
[[nodiscard]] int store_command_decode(const void *p, size_t n, struct store_command *cmd, struct mesh_err *err);
void store_command_fini(struct store_command *cmd);
