/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/volumes/volumes.h"

#include <fnmatch.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "base/core/sha256.h"
#include "control/model/container/shipped.h"
#include "control/model/labels/labels.h"
#include "control/model/volumes/plugins.h"
#include "control/model/volumes/stamp.h"
#include "control/model/container/tmpl.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/labels/slots.h"
#include "control/model/labels/stateful.h"

static const char *const takeovers[] = { "", "allowed", "tried", "stopping", "asked" };
static const struct sch_enum takeover_names = { takeovers, ARRAY_SIZE(takeovers) };

#define T md_kept_address
SCHEMA(SF(1, STR, "network", network, 0),
       SF(2, STRS, "addresses", addresses, 0),
       SF(3, STR, "before", before, 0),
       SF(4, I64, "since", since, 0));
#undef T
#define T md_volume_member
SCHEMA(SF(1, STR, "service", service, 0),
       SF(2, U64, "slot", slot, 0),
       SF_LIST(3, "addresses", addresses, md_kept_address, 0));
#undef T
#define T md_volume_copy
SCHEMA(SF(1, ID, "NodeID", node, SCH_ALWAYS),
       SF(2, STR, "Hostname", hostname, SCH_ALWAYS),
       SF(3, STRS, "Bound", services, SCH_ALWAYS),
       SF_BIT(4, "Old", role, COPY_BIT_OLD, SCH_ALWAYS),
       SF(5, BOOL, "reported", reported, SCH_INTERNAL),
       SF(6, BOOL, "Empty", empty, SCH_ALWAYS),
       SF(7, BOOL, "Shared", shared, SCH_ALWAYS),
       SF(8, I64, "Size", size, SCH_ALWAYS),
       SF(9, TIME, "CreatedAt", created_at, 0),
       SF(10, TIME, "WrittenAt", written_at, 0),
       SF(11, STRS, "Containers", containers, SCH_ALWAYS),
       SF(12, I64, "stored_at", stored_at, SCH_INTERNAL),
       SF_BIT(20, "moved", role, COPY_BIT_MOVED, SCH_INTERNAL),
       SF_BIT(21, "standby", role, COPY_BIT_STANDBY, SCH_INTERNAL),
       SF_BIT(22, "diverged", role, COPY_BIT_DIVERGED, SCH_INTERNAL),
       SF(23, U64, "generation", generation, SCH_INTERNAL),
       SF(24, STR, "group", group, SCH_INTERNAL),
       SF(25, I64, "refresh_ns", refresh_ns, SCH_INTERNAL),
       SF(26, STR, "error", error, SCH_INTERNAL),
       SF(27, BOOL, "missing", missing, SCH_INTERNAL),
       SF(28, BOOL, "anonymous", anonymous, SCH_INTERNAL),
       SF(29, U64, "on_disk", on_disk, SCH_INTERNAL),
       SF(30, STR, "driver", driver, SCH_INTERNAL),
       SF(31, I64, "used", used, SCH_INTERNAL),
       SF(32, I64, "taken_at", taken_at, SCH_INTERNAL),
       SF(33, I64, "every_ns", every_ns, SCH_INTERNAL),
       SF(34, BOOL, "failover", failover, SCH_INTERNAL),
       SF(35, BOOL, "unseen", unseen, SCH_INTERNAL),
       SF_OBJ(36, "pass", pass, md_pass, SCH_INTERNAL),
       SF_LIST(37, "passes", passes, md_pass, SCH_INTERNAL),
       SF_ENUM(38, "takeover", takeover, &takeover_names, SCH_INTERNAL),
       SF(39, STR, "no_failover", no_failover, SCH_INTERNAL),
       SF(40, I64, "seen_at", seen_at, SCH_INTERNAL),
       SF(41, I64, "max_age_ns", max_age_ns, SCH_INTERNAL),
       SF(42, BOOL, "deleted", deleted, SCH_INTERNAL),
       SF(43, BOOL, "accepts", accepts, SCH_INTERNAL),
       SF(44, BOOL, "file", file, SCH_INTERNAL),
       SF(45, BOOL, "written", written, SCH_INTERNAL),
       SF(46, STR, "moved_from", moved_from, SCH_INTERNAL),
       SF(47, BOOL, "linked", linked, SCH_INTERNAL),
       SF_LIST(48, "members", members, md_volume_member, SCH_INTERNAL));
#undef T
static const char *const answers[] = { "", "keep", "follow" };
static const struct sch_enum answer_names = { answers, ARRAY_SIZE(answers) };

#define T md_volume_user
SCHEMA(SF(1, STR, "service", service, 0),
       SF(2, STR, "stack", stack, 0),
       SF(3, ID, "id", id, 0),
       SF(4, STR, "target", target, 0),
       SF(5, STR, "source", source, 0),
       SF(6, U64, "slot", slot, SCH_SINCE(24)),
       SF_ENUM(10, "answer", answer, &answer_names, SCH_SINCE(24)));
#undef T
#define T md_volume
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, STR, "Name", name, SCH_ALWAYS),
       SF_LIST(3, "Copies", copies, md_volume_copy, SCH_ALWAYS),
       SF(4, BOOL, "forgotten", forgotten, SCH_INTERNAL),
       SF(5, U64, "chosen", chosen, SCH_INTERNAL),
       SF(13, U64, "chosen_before", chosen_before, SCH_INTERNAL),
       SF(14, STR, "path", path, SCH_INTERNAL),
       SF(15, BOOL, "unsaved", unsaved, SCH_INTERNAL),
       SF_LIST(16, "users", users, md_volume_user, SCH_INTERNAL),
       SF(20, BOOL, "unwritten", unwritten, SCH_INTERNAL | SCH_SINCE(24)),
       SF(27, BOOL, "announced", announced, SCH_INTERNAL | SCH_SINCE(24)));
/* Version 0.5.0 has stored the tag 17. */
#undef T

/* ---- copies ---- */

void md_volume_id(const char *name, char out[MESH_ID_LEN + 1])
{
	char digest[72];
	sha256_text(name, strlen(name), digest);
	mesh_id_set(out, digest + strlen("sha256:"));
}

const struct md_volume_user *md_volume_user(const struct md_volume *v, const char *service, const char *target)
{
	for (size_t i = 0; v && i < v->users.n; i++)
		if (streq(v->users.v[i].service, service) && streq(v->users.v[i].target, target))
			return &v->users.v[i];
	return NULL;
}

void md_volume_member_names(const struct md_volume_copy *c, struct str_list *out)
{
	LIST_EACH(&c->members, const struct md_volume_member, m)
		strs_addf(out, "%s.%llu", m->service, (unsigned long long)m->slot);
}

const struct md_volume_member *md_volume_member(const struct md_volume_copy *c, const char *service, uint64_t slot)
{
	for (size_t i = 0; c && i < c->members.n; i++)
		if (c->members.v[i].slot == slot && streq(c->members.v[i].service, service))
			return &c->members.v[i];
	return NULL;
}

bool md_node_reports_volumes(const struct md_node *n)
{
	constexpr unsigned first_level = 6;
	return n->description.level >= first_level;
}

bool md_volume_reported(const struct md_volume *v)
{
	for (size_t i = 0; v && i < v->copies.n; i++)
		if (v->copies.v[i].reported)
			return true;
	return false;
}

const struct md_volume_copy *md_volume_copy_on(const struct md_volume *v, const char *node)
{
	for (size_t i = 0; v && i < v->copies.n; i++)
		if (streq(v->copies.v[i].node.s, node))
			return &v->copies.v[i];
	return NULL;
}

const struct md_volume_copy *md_volume_copy_of(const struct md_volume *v, const char *service)
{
	for (size_t i = 0; v && i < v->copies.n; i++)
		if (strs_has(&v->copies.v[i].services, service))
			return &v->copies.v[i];
	return NULL;
}

bool md_volume_copy_diverged(const struct md_volume_copy *c)
{
	return c->role == COPY_DIVERGED && !c->missing && !c->shared;
}

bool md_volume_copy_has_data(const struct md_volume_copy *c)
{
	return !c->shared && (md_volume_copy_in_use(c) || !c->empty);
}

bool md_volume_copy_is_written(const struct md_volume *v, const struct md_volume_copy *c)
{
	if (!c->reported || c->shared)
		return false;
	return folder_is_name(v->name) ? c->written : !c->empty;
}

const struct md_volume_copy *md_volume_current(const struct md_volume *v)
{
	const struct md_volume_copy *best = NULL;
	int best_rank = 0, equals = 0;
	for (size_t i = 0; v && i < v->copies.n; i++) {
		const struct md_volume_copy *c = &v->copies.v[i];
		int rank = c->services.n ? 3 : c->empty ? 1 : 2;
		if (c->role != COPY_CURRENT || rank < best_rank)
			continue;
		equals = rank == best_rank ? equals + 1 : 1;
		best = c;
		best_rank = rank;
	}
	return equals == 1 ? best : NULL;
}

const struct md_volume_copy *md_volume_heir(const struct md_volume *v)
{
	for (size_t i = 0; v && i < v->copies.n; i++)
		if (v->copies.v[i].takeover)
			return &v->copies.v[i];
	return NULL;
}

const struct md_volume_copy *md_volume_standby(const struct md_volume *v)
{
	const struct md_volume_copy *best = NULL;
	for (size_t i = 0; v && i < v->copies.n; i++) {
		const struct md_volume_copy *c = &v->copies.v[i];
		if (c->role == COPY_STANDBY && !c->missing && c->taken_at > (best ? best->taken_at : 0))
			best = c;
	}
	return best;
}

/* An empty standby has nothing to lose. */
static bool follows(const struct md_volume_copy *c, const struct md_volume_copy *of)
{
	return of && c != of && copy_role_follows(c->role) && c->pass.number && !c->empty &&
	       c->created_at == of->created_at;
}

bool md_volume_copy_ahead(const struct md_volume_copy *c, const struct md_volume_copy *of)
{
	if (c != of && c->takeover >= MD_TAKEOVER_TRIED)
		return true;
	return follows(c, of) && !md_passes_include(&of->passes, c->pass);
}

const struct md_volume_copy *md_volume_ahead(const struct md_volume *v, const struct md_volume_copy *of)
{
	for (size_t i = 0; v && i < v->copies.n; i++)
		if (md_volume_copy_ahead(&v->copies.v[i], of))
			return &v->copies.v[i];
	return NULL;
}

const struct md_volume_copy *md_volume_refusing(const struct md_volume *v)
{
	const struct md_volume_copy *c = md_volume_ahead(v, md_volume_current(v));
	return c && c->error && !c->takeover ? c : NULL;
}

const struct md_volume_copy *md_volume_follower(const struct md_volume *v, const struct md_volume_copy *of)
{
	const struct md_volume_copy *best = NULL;
	for (size_t i = 0; v && i < v->copies.n; i++) {
		const struct md_volume_copy *c = &v->copies.v[i];
		if (follows(c, of) && (!best || c->pass.series > best->pass.series))
			best = c;
	}
	return best;
}

/* ---- mounts ---- */

bool md_mount_is_named(const struct md_mount *m)
{
	return (m->type == MD_MOUNT_VOLUME || m->type == MD_MOUNT_UNSET) && m->source && *m->source;
}

static const char *type_of(const struct str_map *options)
{
	const char *type = smap_get(options, "type");
	return type ? type : "";
}

static bool in_memory(const struct str_map *options)
{
	return streq(type_of(options), "tmpfs") || streq(type_of(options), "ramfs");
}

bool md_volume_options_shared(const struct str_map *options)
{
	static const char *const remote[] = { "nfs", "nfs4",   "cifs",     "smb3",  "ceph",  "glusterfs",
		                              "9p",  "lustre", "virtiofs", "davfs", "sshfs", "fuse.sshfs" };
	for (size_t i = 0; i < ARRAY_SIZE(remote); i++)
		if (streq(type_of(options), remote[i]))
			return true;
	return in_memory(options);
}

/* Whose mount it is. */
struct owner {
	const char *id, *name;
	const struct str_map *labels;
};

/* The mount's name for a slot, with `other` for all that tells of the task or its node. NULL: the template is wrong. */
static char *expand(const struct owner *o, const struct md_mount *m, uint64_t slot, const char *other)
{
	char number[24], *name = NULL;
	if (!strstr(m->source, "{{"))
		return xstrdup(m->source);
	snprintf(number, sizeof(number), "%llu", (unsigned long long)slot);
	const struct tmpl_vars vars = { .service_id = o->id,
		                        .service_name = o->name,
		                        .service_labels = o->labels,
		                        .node_id = other,
		                        .node_hostname = other,
		                        .node_os = "linux",
		                        .node_arch = other,
		                        .task_id = other,
		                        .task_name = other,
		                        .task_slot = slot ? number : other };
	return tmpl_expand_str(&vars, m->source, &name, NULL) ? NULL : name;
}

/* The mount's source if all tasks of the slot have the same, on any node; else NULL. Caller frees. */
static char *source_of(const struct owner *o, const struct md_mount *m, uint64_t slot)
{
	CLEAN_FREE char *a = expand(o, m, slot, "a");
	CLEAN_FREE char *b = expand(o, m, slot, "b");
	return a && *a && streq(a, b) ? TAKE(a) : NULL;
}

/* The same for a named volume only. */
static char *name_of(const struct owner *o, const struct md_mount *m, uint64_t slot)
{
	return md_mount_is_named(m) ? source_of(o, m, slot) : NULL;
}

/* Returns the source of a bind mount that may be a folder, or NULL. The caller frees it. */
static char *path_of(const struct owner *o, const struct md_mount *m, uint64_t slot)
{
	if (m->type != MD_MOUNT_BIND || !m->source || !path_keeps_data(m->source))
		return NULL;

	CLEAN_FREE char *source = source_of(o, m, slot);
	return source && *source == '/' ? path_clean(source) : NULL;
}

bool md_service_runs_alone(const struct md_service_spec *s)
{
	const struct md_replicated_job *j = s->mode.replicated_job;
	struct md_autoscale scale;
	if (j && j->total_completions.set && j->total_completions.v <= 1)
		return true;
	if (j)
		return j->max_concurrent.set && j->max_concurrent.v ? j->max_concurrent.v == 1
		                                                    : !j->total_completions.set;
	if (md_service_mode_of(s) != MD_MODE_REPLICATED)
		return false;
	return md_autoscale_of(s, &scale) ? scale.max <= 1 : md_service_replicas(s) <= 1;
}

/* Those of the driver "local". */
static const struct str_map *options_of(const struct md_mount *m)
{
	static const struct str_map none;
	return m->volume && m->volume->driver && !md_mount_plugin(m) ? &m->volume->driver->options : &none;
}

bool md_mount_is_shared(const struct md_mount *m)
{
	return md_mount_plugin(m) || md_volume_options_shared(options_of(m));
}

/* own: no other slot has a volume of this name. */
static bool is_exclusive(const struct md_service_spec *s, const struct md_mount *m, bool own)
{
	if (m->read_only || in_memory(options_of(m)) ||
	    streq(smap_get(&s->labels, MD_LABEL_VOLUMES), MD_VOLUMES_SHARED))
		return false;
	/* All replicas write a volume on a server at once anyway. */
	return own || !md_volume_options_shared(options_of(m));
}

static enum md_affinity affinity_of(const struct md_service_spec *s, const struct md_mount *m, bool own)
{
	const char *label = smap_get(&s->labels, MD_LABEL_VOLUMES);
	if (s->mode.global || s->mode.global_job || md_mount_is_shared(m) || streq(label, MD_VOLUMES_SHARED))
		return MD_AFFINITY_NONE;
	return own && !streq(label, MD_VOLUMES_DISPOSABLE) ? MD_AFFINITY_REQUIRED : MD_AFFINITY_PREFERRED;
}

static bool is_written_by_member(const struct md_service_spec *s, const struct md_mount *m, uint64_t slot)
{
	return slot && !m->read_only && md_is_stateful(&s->labels) && !md_labels_replaceable(&s->labels);
}

static bool has_data_by_slot_or_node(const struct md_container_spec *c)
{
	if (c)
		LIST_EACH(&c->mounts, const struct md_mount, m)
			if (m->source && (strstr(m->source, ".Task.Slot") || strstr(m->source, ".Node.")))
				return true;
	return false;
}

bool md_service_spreads(const struct md_service_spec *s)
{
	const struct md_placement *p = s->task.placement;
	if (streq(smap_get(&s->labels, "mesh.strategy"), "spread") || (p && (p->max_replicas || p->preferences.n)))
		return true;
	if (md_is_stateful(&s->labels) || has_data_by_slot_or_node(s->task.container))
		return true;

	/* Two replicas cannot open the same port of a node. */
	if (s->endpoint)
		LIST_EACH(&s->endpoint->ports, const struct md_port, port)
			if (port->mode == MD_PUBLISH_HOST && port->published)
				return true;
	LIST_EACH(&s->task.networks, const struct md_network_config, network)
		if (streq(network->target, "host"))
			return true;
	return false;
}

static bool is_written_together(const struct md_service_spec *s, const struct md_mount *m, bool own)
{
	if (own || m->read_only || md_service_mode_of(s) != MD_MODE_REPLICATED)
		return false;
	if (md_labels_replaceable(&s->labels) || md_service_spreads(s))
		return false;
	return !path_is_scratch(m->target ?: "");
}

#define CLEAN_PLACES __attribute__((cleanup(map_free_values)))

/* places maps the first names of u to their index. It is empty at first, and gets the others here. */
static struct md_volume_use *use_named(struct md_volume_uses *u, struct map *places, const char *name)
{
	for (size_t i = places->count; i < u->use.n; i++)
		*MAP_ENSURE(places, u->use.v[i].name, size_t) = i;
	const size_t *at = map_get(places, name);
	if (at)
		return &u->use.v[*at];

	struct md_volume_use *use = LIST_ADD(&u->use);
	use->name = xstrdup(name);
	use->affinity = MD_AFFINITY_REQUIRED;
	return use;
}

static void list_uses(const struct md_service_spec *s, const struct owner *o, const struct md_container_spec *c,
                      uint64_t slot, struct md_volume_uses *out)
{
	CLEAN_PLACES struct map places = { 0 };
	*out = (struct md_volume_uses){ 0 };
	for (size_t i = 0; c && i < c->mounts.n; i++) {
		const struct md_mount *m = &c->mounts.v[i];
		CLEAN_FREE char *name = name_of(o, m, slot);
		if (!name)
			continue;
		CLEAN_FREE char *next = slot ? name_of(o, m, slot + 1) : NULL;
		struct md_volume_use *use = use_named(out, &places, name);
		use->by_slot = slot && !streq(name, next);
		bool own = use->own = use->by_slot || md_service_runs_alone(s);
		enum md_affinity affinity = affinity_of(s, m, own);
		/* One mount with the options of a server is enough to make the volume one. */
		use->affinity = affinity < use->affinity ? affinity : use->affinity;
		use->exclusive = use->exclusive || is_exclusive(s, m, own);
		use->of_member |= is_written_by_member(s, m, slot);
		use->of_member &= use->affinity != MD_AFFINITY_NONE;
		use->together |= is_written_together(s, m, own);
		use->together &= use->affinity != MD_AFFINITY_NONE;
	}
}

static bool can_sleep(const struct md_service_spec *s)
{
	struct md_autoscale scale;
	return md_autoscale_of(s, &scale) && !scale.min;
}

bool md_anonymous_by_slot(const struct md_service_spec *s)
{
	return md_is_stateful(&s->labels) || (can_sleep(s) && !md_service_runs_alone(s));
}

bool md_keeps_anonymous(const struct md_service_spec *s)
{
	if (md_service_mode_of(s) != MD_MODE_REPLICATED || md_labels_replaceable(&s->labels))
		return false;
	return md_service_runs_alone(s) || md_anonymous_by_slot(s);
}

bool md_service_keeps(const struct md_service *s, const char *name)
{
	LIST_EACH(&s->slot_volumes, const struct md_slot_volume, kept)
		if (streq(kept->name, name))
			return true;
	return false;
}

bool md_spec_covers(const struct md_task_spec *spec, const char *target)
{
	for (size_t i = 0; spec->container && i < spec->container->mounts.n; i++) {
		const struct md_mount *m = &spec->container->mounts.v[i];
		bool is_volume = m->type == MD_MOUNT_VOLUME || m->type == MD_MOUNT_UNSET;
		if (m->target && path_same(m->target, target))
			return !is_volume || md_mount_is_named(m);
	}
	return false;
}

/* The anonymous volumes that a slot keeps count like named ones. So they bind no longer once the service is scaled up. */
static void add_slot_volumes(const struct md_service *s, const struct md_task_spec *spec, uint64_t slot,
                             struct md_volume_uses *out)
{
	CLEAN_PLACES struct map places = { 0 };
	LIST_EACH(&s->slot_volumes, const struct md_slot_volume, kept) {
		if (kept->slot != slot || md_spec_covers(spec, kept->target))
			continue;

		struct md_volume_use *use = use_named(out, &places, kept->name);
		use->by_slot = md_anonymous_by_slot(&s->spec);
		use->own = md_keeps_anonymous(&s->spec);
		use->affinity = use->own ? MD_AFFINITY_REQUIRED : MD_AFFINITY_PREFERRED;
		use->exclusive = true;
	}
}

void md_volume_uses(const struct md_service *s, uint64_t slot, struct md_volume_uses *out)
{
	const struct owner o = { s->meta.id, s->spec.name, &s->spec.labels };
	list_uses(&s->spec, &o, s->spec.task.container, slot, out);
	add_slot_volumes(s, &s->spec.task, slot, out);
}

void md_task_volume_uses(const struct md_service *s, const struct md_task *t, struct md_volume_uses *out)
{
	const struct owner o = { t->service.s, t->service_name, &t->service_labels };
	list_uses(&s->spec, &o, t->spec.container, t->slot, out);
	add_slot_volumes(s, &t->spec, t->slot, out);
}

static const char *backup_label(const struct md_mount *m, const struct str_map *labels)
{
	CLEAN_FREE char *key = xasprintf(FOLDER_LABEL "%s", m->target ?: "");
	return smap_get(labels, key);
}

static void add_bind_use(const struct md_service_spec *s, const struct owner *o, const struct md_container_spec *c,
                         const struct md_mount *m, uint64_t slot, struct map *places, struct md_volume_uses *out)
{
	CLEAN_FREE char *path = path_of(o, m, slot);
	if (!path)
		return;

	CLEAN_FREE char *name = folder_name(path);
	CLEAN_FREE char *next = slot ? path_of(o, m, slot + 1) : NULL;
	struct md_volume_use *use = use_named(out, places, name);
	str_set(&use->path, path);
	use->by_slot = slot && !streq(path, next);
	use->writes |= !m->read_only;
	use->keeps |= md_bind_keeps_data(m, &s->labels);

	/* A task does not stay with its logs and caches. */
	bool is_scratch = use->writes && !use->keeps && !md_labels_replaceable(&s->labels);
	use->own = !is_scratch && (use->by_slot || md_service_runs_alone(s));
	use->affinity = affinity_of(s, m, use->own);
	use->exclusive |= !is_scratch && is_exclusive(s, m, use->own);
	use->together |= !is_scratch && is_written_together(s, m, use->own);
	use->of_member |= !is_scratch && is_written_by_member(s, m, slot);

	const char *value = backup_label(m, &s->labels);
	use->creates |= m->bind && m->bind->create_mountpoint;
	use->only_read |= streq(value, FOLDER_READ_ONLY);
	use->saved |= folder_label_saves(value);
	use->unsaved |= streq(value, "false");
	use->shipped |= md_shipped_fills(c, m);
}

static void add_bind_uses(const struct md_service_spec *s, const struct owner *o, const struct md_container_spec *c,
                          uint64_t slot, struct md_volume_uses *out)
{
	CLEAN_PLACES struct map places = { 0 };
	if (c)
		LIST_EACH(&c->mounts, const struct md_mount, m)
			add_bind_use(s, o, c, m, slot, &places, out);
}

void md_add_bind_uses(const struct md_service *s, uint64_t slot, struct md_volume_uses *out)
{
	const struct owner o = { s->meta.id, s->spec.name, &s->spec.labels };
	add_bind_uses(&s->spec, &o, s->spec.task.container, slot, out);
}

void md_task_add_bind_uses(const struct md_service *s, const struct md_task *t, struct md_volume_uses *out)
{
	const struct owner o = { t->service.s, t->service_name, &t->service_labels };
	add_bind_uses(&s->spec, &o, t->spec.container, t->slot, out);
}

void md_volume_uses_fini(struct md_volume_uses *u)
{
	LIST_EACH(&u->use, struct md_volume_use, use) {
		free(use->name);
		free(use->path);
	}
	free(u->use.v);
	*u = (struct md_volume_uses){ 0 };
}

bool md_spec_has_volumes(const struct md_task_spec *spec)
{
	for (size_t i = 0; spec->container && i < spec->container->mounts.n; i++)
		if (md_mount_is_named(&spec->container->mounts.v[i]))
			return true;
	return false;
}

bool md_task_has_volumes(const struct md_task *t)
{
	return md_spec_has_volumes(&t->spec) || t->anonymous.n || t->status.anonymous.n;
}

/* The strongest of each property among the service's volumes, without a name. */
static struct md_volume_use strongest(const struct md_service *s)
{
	struct md_volume_use all = { 0 };
	struct md_volume_uses u;
	uint64_t slot = s->slot_volumes.n ? s->slot_volumes.v[0].slot : 1;
	md_volume_uses(s, s->spec.mode.global || s->spec.mode.global_job ? 0 : slot, &u);
	for (size_t i = 0; i < u.use.n; i++) {
		all.affinity = u.use.v[i].affinity > all.affinity ? u.use.v[i].affinity : all.affinity;
		all.own = all.own || (u.use.v[i].own && u.use.v[i].exclusive);
		all.by_slot = all.by_slot || u.use.v[i].by_slot;
		all.exclusive = all.exclusive || u.use.v[i].exclusive;
	}
	md_volume_uses_fini(&u);
	return all;
}

bool md_service_bound(const struct md_service *s)
{
	return strongest(s).affinity == MD_AFFINITY_REQUIRED;
}

bool md_service_by_slot(const struct md_service *s)
{
	return strongest(s).by_slot;
}

bool md_service_one_writer(const struct md_service *s)
{
	return strongest(s).own;
}

bool md_service_exclusive(const struct md_service *s)
{
	const struct owner o = { s->meta.id, s->spec.name, &s->spec.labels };
	const struct md_container_spec *c = s->spec.task.container;
	bool global = s->spec.mode.global || s->spec.mode.global_job;
	/* A volume that is named after its node is in no list of uses, but two tasks on that node share it. */
	for (size_t i = 0; c && i < c->mounts.n; i++) {
		const struct md_mount *m = &c->mounts.v[i];
		CLEAN_FREE char *name = name_of(&o, m, global ? 0 : 1);
		bool of_task =
			md_mount_is_named(m) && (strstr(m->source, ".Task.ID") || strstr(m->source, ".Task.Name"));
		if (md_mount_is_named(m) && !name && !of_task && is_exclusive(&s->spec, m, true))
			return true;
	}
	return strongest(s).exclusive;
}

/* The first slot counts also while the service sleeps or is scaled to 0. */
static const struct md_mount *bind_of_folder(const struct md_service *s, const char *name)
{
	const struct owner o = { s->meta.id, s->spec.name, &s->spec.labels };
	if (!s->spec.task.container)
		return NULL;

	LIST_EACH(&s->spec.task.container->mounts, const struct md_mount, m) {
		bool has_template = m->source && strstr(m->source, "{{");
		uint64_t last = has_template ? MAX(md_service_last_slot(s), 1) : 1;

		for (uint64_t slot = 1; slot <= last; slot++) {
			CLEAN_FREE char *path = path_of(&o, m, slot);
			CLEAN_FREE char *own = path ? folder_name(path) : NULL;
			if (streq(own, name))
				return m;
		}
	}
	return NULL;
}

const struct md_mount *md_service_mount(const struct md_service *s, const struct md_node *node, const char *name)
{
	if (folder_is_name(name))
		return bind_of_folder(s, name);

	const struct md_container_spec *c = s->spec.task.container;
	bool global = s->spec.mode.global || s->spec.mode.global_job;
	/* These make a pattern of a template. No name has a slash: a later task has another id, and so another volume. */
	const struct tmpl_vars vars = { .service_id = s->meta.id,
		                        .service_name = s->spec.name,
		                        .service_labels = &s->spec.labels,
		                        .node_id = node->meta.id,
		                        .node_hostname = node->description.hostname,
		                        .node_os = "linux",
		                        .node_arch = "*",
		                        .task_id = "/",
		                        .task_name = "/",
		                        .task_slot = global ? node->meta.id : "[0-9]*" };
	for (size_t i = 0; c && i < c->mounts.n; i++) {
		const struct md_mount *m = &c->mounts.v[i];
		CLEAN_FREE char *pattern = NULL;
		if (!md_mount_is_named(m) || strncmp(m->source, name, strcspn(m->source, "{")))
			continue;
		if (!tmpl_expand_str(&vars, m->source, &pattern, NULL) && !fnmatch(pattern, name, 0))
			return m;
	}
	return NULL;
}

char *md_task_mount_name(const struct md_task *t, const struct md_mount *m)
{
	const struct owner o = { t->service.s, t->service_name, &t->service_labels };
	return name_of(&o, m, t->slot);
}

char *md_task_mount_path(const struct md_task *t, const struct md_mount *m)
{
	const struct owner o = { t->service.s, t->service_name, &t->service_labels };
	return path_of(&o, m, t->slot);
}

void md_task_volumes(const struct md_task *t, enum md_mount_filter filter, struct str_list *out)
{
	const struct md_container_spec *c = t->spec.container;
	LIST_EACH(&t->anonymous, const struct str_pair, v)
		strs_add(out, v->value);
	LIST_EACH(&t->status.anonymous, const struct str_pair, v)
		strs_add(out, v->value);
	for (size_t i = 0; c && i < c->mounts.n; i++) {
		if (filter == MD_MOUNTS_WRITABLE && c->mounts.v[i].read_only)
			continue;

		CLEAN_FREE char *name = md_task_mount_name(t, &c->mounts.v[i]);
		if (name)
			strs_add(out, name);
	}
}

void md_task_binds(const struct md_task *t, enum md_mount_filter filter, struct str_list *out)
{
	const struct owner o = { t->service.s, t->service_name, &t->service_labels };
	if (!t->spec.container)
		return;

	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m) {
		if (filter == MD_MOUNTS_WRITABLE && m->read_only)
			continue;

		CLEAN_FREE char *path = path_of(&o, m, t->slot);
		CLEAN_FREE char *name = path ? folder_name(path) : NULL;
		if (name)
			strs_add(out, name);
	}
}

bool md_task_mounts(const struct md_task *t, const char *name, enum md_mount_filter filter)
{
	CLEAN_STRS struct str_list names = { 0 };
	if (folder_is_name(name))
		md_task_binds(t, filter, &names);
	else
		md_task_volumes(t, filter, &names);
	return strs_has(&names, name);
}

bool md_labels_replaceable(const struct str_map *labels)
{
	const char *value = smap_get(labels, MD_LABEL_VOLUMES);
	return streq(value, MD_VOLUMES_DISPOSABLE) || streq(value, MD_VOLUMES_SHARED);
}

bool md_mount_leaves_files(const struct md_mount *m)
{
	return m->type == MD_MOUNT_BIND && !m->read_only && m->source && path_keeps_data(m->source);
}

bool md_source_is_system(const char *path)
{
	/* Users keep data below these, but not in them. */
	static const char *const tops[] = { "/",          "/etc",     "/tmp", "/usr",     "/usr/local",
		                            "/usr/share", "/usr/src", "/var", "/var/lib", "/var/tmp" };
	static const char *const trees[] = {
		"/bin",
		"/boot",
		"/etc/group",
		"/etc/hostname",
		"/etc/hosts",
		"/etc/machine-id",
		"/etc/mesh",
		"/etc/os-release",
		"/etc/passwd",
		"/etc/resolv.conf",
		"/etc/shadow",
		"/etc/ssl/certs",
		"/etc/systemd",
		"/lib",
		"/lib64",
		"/sbin",
		"/usr/bin",
		"/usr/lib",
		"/usr/lib64",
		"/usr/sbin",
		"/usr/share/zoneinfo",
		"/var/cache",
		"/var/lib/containerd",
		"/var/lib/docker",
		"/var/lib/mesh",
		"/var/lock",
		"/var/log",
	};

	for (size_t i = 0; i < ARRAY_SIZE(tops); i++)
		if (streq(path, tops[i]))
			return true;
	for (size_t i = 0; i < ARRAY_SIZE(trees); i++)
		if (path_below(path, trees[i]))
			return true;
	return !path_keeps_data(path);
}

bool md_bind_keeps_data(const struct md_mount *m, const struct str_map *labels)
{
	if (!md_mount_leaves_files(m) || md_labels_replaceable(labels))
		return false;
	if (folder_label_saves(backup_label(m, labels)))
		return true;

	CLEAN_FREE char *source = path_clean(m->source);
	CLEAN_FREE char *target = path_in_root(m->target);
	return !md_source_is_system(source) && !path_is_scratch(target);
}
