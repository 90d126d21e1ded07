/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    all objects of the cluster in memory, indexed, with change events. Only commands from the Raft log change
 *          it: a transaction collects new versions of objects, is encoded and proposed, and every manager applies it
 *          alike. Decisions (scheduler, orchestrators, API) are functions from (transaction, now) to changes in it.
 * Pure:    no clock, randomness, sockets or JSON. The same commands give the same store.
 * Owner:   the store owns its objects; what store_get returns is borrowed and valid until the next apply.
 *          Objects in the store are never changed in place.
 * Thread:  one.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/model/objects/common.h"

enum store_kind {
	STORE_CLUSTER,
	STORE_NODE,
	STORE_SERVICE,
	STORE_TASK,
	STORE_NETWORK,
	STORE_SECRET,
	STORE_CONFIG,
	STORE_BANS,
	STORE_VOLUME,
	STORE_MOVE,
	STORE_FORMER,
	STORE_ADDRESS,
	STORE_FOLLOW,
	STORE_RELEASE,
	STORE_PLAN,
	STORE_POOL,
	STORE_BACKUP,
	STORE_MEMBER,
	STORE_NOTICES,
	STORE_RESTORE,
	STORE_VPN,
	STORE_PEER,
	STORE_DNS,
	STORE_KIND_MAX
};
/* "cluster", "node", ...; and the schema of each kind. */
const char *store_kind_name(enum store_kind k);
const struct schema *store_kind_schema(enum store_kind k);

struct store;
struct store *store_new(void);
void store_free(struct store *s);

/* ---- levels ---- */

/*
 * Levels let managers of different versions work together. A release that stores something which the release before would lose has
 * the next level: a field (marked SCH_SINCE), a kind of object, an operation. It is used only when all managers understand it.
 */
extern const unsigned store_level_known; /* of this program */
/* This is the level of 0.5.0, the oldest version that works together with this one. */
constexpr unsigned STORE_LEVEL_OLDEST = 23;
/* The leader stores what one of these levels adds only when store_level() has reached it. */
constexpr unsigned STORE_LEVEL_DATA = 24;
constexpr unsigned STORE_LEVEL_PRIVATE = 25;
/* Is a node of this level refused? */
bool store_level_too_old(unsigned level);
/* What all managers of the cluster understand. It never falls. A program that knows less cannot read the store. */
unsigned store_level(const struct store *s);

/* ---- reading ---- */

/* By exact id; NULL when absent. Cast to the kind's struct; all start with struct md_meta. */
const void *store_get(const struct store *s, enum store_kind k, const char *id);
/* md_node_name of the node with this id, or the id if the store has no such node. */
const char *store_node_name(const struct store *s, const char *id);
/*
 * The word for a node in an advised command: its host name, or its id if that name means another node or several.
 * hostname: what a removed node was called; may be NULL.
 */
const char *store_node_ref(const struct store *s, const char *id, const char *hostname);
/*
 * By name; NULL when absent. A node's name is its hostname. If several nodes share it, the only one that is not DOWN is
 * meant; NULL if that does not decide.
 */
const void *store_by_name(const struct store *s, enum store_kind k, const char *name);
/*
 * The service that a name in these labels means: that of the labels' stack, even while it is missing, or else the one
 * with this full name or id. NULL when absent.
 */
const struct md_service *store_service_named(const struct store *s, const struct str_map *labels, const char *name);
/* Does the split in the owner's labels name the target? */
bool store_splits_to(const struct store *s, const struct str_map *owner, const struct md_service *target);
/*
 * By what the API accepts: a full id, else a name, else a unique prefix of an id.
 * MESH_E_NOT_FOUND "service nope not found"; MESH_E_INVALID when ambiguous.
 */
[[nodiscard]] int store_find(const struct store *s, enum store_kind k, const char *ref, const void **out,
                             struct mesh_err *err);
/* The name an object holds in its kind. NULL: tasks have none, and objects being deleted give theirs up. */
const char *store_name_of(enum store_kind k, const void *obj);
size_t store_count(const struct store *s, enum store_kind k);
/* All objects of a kind in creation order: for (i = 0; i < n; i++) v[i]. Borrowed. */
struct store_list {
	const void *const *v;
	size_t n;
};
struct store_list store_all(const struct store *s, enum store_kind k);
/*
 * One by one, while the store changes: the first object that was created after the *nth, which is 0 to begin with. NULL: that was all.
 */
const void *store_next(const struct store *s, enum store_kind k, uint64_t *nth);
/* The services whose labels name other services. */
struct store_list store_services_naming(const struct store *s);
struct store_list store_tasks_of_service(const struct store *s, const char *service);
struct store_list store_tasks_of_node(const struct store *s, const char *node);
struct store_list store_members_of_service(const struct store *s, const char *service);
/* The one cluster object, or NULL before init. */
const struct md_cluster *store_cluster(const struct store *s);
/* Index of the last command applied. */
uint64_t store_index(const struct store *s);

#define STORE_EACH(s, kind, type, var)                                                                                 \
	for (struct store_list var##_l = store_all((s), (kind)), *var##_once = &var##_l; var##_once;                   \
	     var##_once = NULL)                                                                                        \
		for (size_t var##_i = 0; var##_i < var##_l.n; var##_i++)                                               \
			for (const type *var = var##_l.v[var##_i]; var; var = NULL)

/* ---- drafts ---- */

/*
 * A draft reads as its base would after some changes, so that checks see several of them together. It borrows all objects, holds
 * no changed tasks, and must be freed before the base changes. A draft can be the base of another.
 */
struct store *store_draft_new(const struct store *base);
void store_draft_free(struct store *draft);
void store_draft_put(struct store *draft, enum store_kind k, const void *obj);
/* The object must exist. */
void store_draft_remove(struct store *draft, enum store_kind k, const char *id);

/* ---- transactions ---- */

/*
 * A view of the store with its own changes on top. Several transactions may be open. A command holds the rev of every
 * object it changes, and is refused if one of them has changed before it is applied.
 */
struct store_tx;
struct store_tx *store_tx_new(const struct store *s, int64_t now_ns);
void store_tx_free(struct store_tx *tx);
const struct store *store_tx_base(const struct store_tx *tx);
int64_t store_tx_now(const struct store_tx *tx);
/* With the transaction's changes; NULL when absent or deleted in tx. */
const void *store_tx_get(const struct store_tx *tx, enum store_kind k, const char *id);
/* Adds all objects of the kind as the transaction has them, also those that it has created. */
struct store_objects VEC(const void *);
void store_tx_list(const struct store_tx *tx, enum store_kind k, struct store_objects *out);
/* A new zeroed object with this id; created_at = updated_at = now. Never NULL; id must be unused. */
void *store_tx_create(struct store_tx *tx, enum store_kind k, const char *id);
/* A private copy to change; the same pointer on later calls. NULL when absent. */
void *store_tx_edit(struct store_tx *tx, enum store_kind k, const char *id);
/* Does nothing when absent. */
void store_tx_delete(struct store_tx *tx, enum store_kind k, const char *id);
/* Marks the spec as changed: applying it sets meta.version and updated_at. store_tx_create implies it. */
void store_tx_touch_version(struct store_tx *tx, void *obj);
/* Number of objects created, changed or deleted; edits without an effect do not count. */
size_t store_tx_changes(struct store_tx *tx);

/* The name of a field in it that is newer than the cluster's level, or NULL. */
const char *store_tx_newer(struct store_tx *tx);

/* Appends the command to out. */
void store_tx_encode(struct store_tx *tx, struct buf *out);

/* ---- applying ---- */

enum store_event_kind { STORE_CREATED, STORE_UPDATED, STORE_DELETED };
struct store_event {
	enum store_event_kind kind;
	enum store_kind object;
	const void *old; /* NULL if created; valid during the callback only */
	const void *new; /* NULL if deleted; borrowed */
	uint64_t nth;    /* its place in the order of creation; 0: it came with a snapshot */
};
typedef void (*store_watch_fn)(void *arg, const struct store_event *ev);
/* Called for every change, after the whole command is applied, in order of registration. */
void store_watch(struct store *s, store_watch_fn fn, void *arg);
void store_unwatch(struct store *s, store_watch_fn fn, void *arg);

/*
 * Applies one command. MESH_E_OUT_OF_SEQUENCE: an object it changes has changed since; MESH_E_CONFLICT: a name is
 * taken. Then nothing changes, on every manager alike. MESH_E_CORRUPT, MESH_E_VERSION: the log is broken, or this program
 * cannot read it, so the caller must stop.
 */
[[nodiscard]] int store_apply(struct store *s, uint64_t index, const void *cmd, size_t n, struct mesh_err *err);

/* Size of all objects, encoded. */
size_t store_bytes(const struct store *s);
/*
 * The store as it is now. It can be encoded on any thread while commands are applied: objects replaced meanwhile are
 * kept until all pictures taken before are dropped.
 */
struct store_picture;
struct store_picture *store_picture_take(struct store *s);
void store_picture_encode(const struct store_picture *p, struct buf *out);
/* The same in pieces: the next ones until out holds so many bytes. *at is 0 to begin with. False: that was all. */
bool store_picture_piece(const struct store_picture *p, size_t *at, size_t enough, struct buf *out);
void store_picture_drop(struct store *s, struct store_picture *p);

/* The whole store as bytes, and back into a new store, without events. */
void store_snapshot_encode(const struct store *s, struct buf *out);
[[nodiscard]] int store_snapshot_decode(struct store *s, const void *p, size_t n, struct mesh_err *err);
/* Replaces the contents of a store in use; watchers get the differences. After an error s is unchanged. */
[[nodiscard]] int store_snapshot_restore(struct store *s, const void *p, size_t n, struct mesh_err *err);
