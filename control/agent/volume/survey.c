/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/survey.h"

#include <fts.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/os/clock.h"
#include "base/spec/anonymous.h"
#include "base/spec/folders.h"
#include "control/agent/core/work.h"
#include "control/agent/volume/binds.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/folder_list.h"
#include "control/agent/volume/of_plugin.h"
#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_options.h"
#include "control/agent/volume/written.h"
#include "control/blocking/remote.h"
#include "control/image/collect.h"
#include "control/image/images.h"
#include "control/model/volumes/standby.h"
#include "control/model/volumes/volumes.h"

#define NEEDED_NS (120 * NS_PER_SEC) /* the leader names the images that services need more often than this */
#define LOOK_EVERY 256               /* files between two looks at the clock */

struct survey {
	struct work w;
	int64_t patience_ns, until;
	size_t files_max;
	struct wire_volumes found;
	struct str_list folders;    /* The leader wants these listed. */
	struct str_list looks;      /* Managers want to know what is at these paths. */
	struct folder_watch *watch; /* It may be NULL. */
	struct map of_services;     /* names of the volumes of services' tasks */
	size_t counts[WIRE_IMAGE + 1];
	bool failed;
	agent_survey_fn cb;
	void *arg;
};

/* A daemon that stops does not wait for millions of files to be counted. */
static bool must_end(const struct survey *s)
{
	return clock_mono_ns() >= s->until || work_cancelled(&s->w);
}

static void measure(const struct survey *s, char *path, struct wire_volume *out)
{
	char *paths[] = { path, NULL };
	int64_t bytes = 0, used = 0, written = 0, modified = 0;
	FTS *tree = must_end(s) ? NULL : fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
	if (!tree)
		return;
	FTSENT *e;
	for (size_t n = 1; (e = fts_read(tree)) && (n % LOOK_EVERY || !must_end(s)); n++) {
		if (s->files_max && n > s->files_max)
			break;
		if (e->fts_info != FTS_F && e->fts_info != FTS_D)
			continue;
		/* Unlike the time of modification, a program cannot set this one. */
		int64_t changed = (int64_t)e->fts_statp->st_ctim.tv_sec * NS_PER_SEC;
		written = changed > written ? changed : written;
		modified = MAX(modified, folder_time(e->fts_statp->st_mtim));
		if (e->fts_info == FTS_F && ckd_add(&bytes, bytes, e->fts_statp->st_size))
			bytes = INT64_MAX;
		used += e->fts_statp->st_blocks * 512 /
		        (e->fts_info == FTS_F ? (int64_t)MAX(e->fts_statp->st_nlink, 1) : 1);
	}
	if (!e) {
		out->size = bytes;
		out->used = used;
		out->written_at = written;
		out->modified_at = modified;
	}
	(void)fts_close(tree); /* it was only read */
}

/* A path that is on a file server, or has only devices, sockets and caches, counts as shared, so it binds no task. */
static void describe_folder(struct survey *s, const struct agent_volume *v, struct wire_volume *w)
{
	w->shared = !folder_is_local(v->path);
	if (w->shared)
		return;

	struct stat st;
	w->shared = w->file = stat(v->path, &st) ? v->proof.file : S_ISREG(st.st_mode);
	w->linked = !lstat(v->path, &st) && S_ISLNK(st.st_mode);
	w->moved_from = xstrdup(v->proof.moved_from);

	/* The path may be a symbolic link. */
	CLEAN_FREE char *inside = realpath(v->path, NULL) ?: xstrdup(v->path);
	w->empty = folder_is_empty(v->path);
	w->shared |= w->empty && !w->written && folder_is_scratch(v->path);
	if (w->empty)
		w->size = 0;
	else if (!remote_share_path(v->path) && !folder_is_system(agent_of(&s->w)->state_dir, v->path))
		measure(s, inside, w);
}

/* The first write to an anonymous volume causes the next survey. */
static bool is_written_else_watched(struct survey *s, const struct agent_volume *v)
{
	if (volume_is_written(&s->w, v))
		return true;

	/* No event tells of a write between that look and the mark. */
	return s->watch && folder_watch_mark_volume(s->watch, v) && volume_is_written(&s->w, v);
}

/* A file system of a server is never touched, because it may not answer. */
static void describe(struct survey *s, const struct agent_volume *v, struct wire_volume *w)
{
	struct md_standby standby;
	(void)md_standby_parse(&v->labels, &standby, NULL); /* wrong labels are from before they had a meaning */
	w->every_ns = standby.every_ns;
	w->failover = standby.failover;
	w->max_age_ns = standby.max_age_ns;
	w->shared = md_volume_options_shared(&v->options);
	w->anonymous = smap_get(&v->labels, VOLUME_ANONYMOUS) != NULL;

	/* Managers know no options. The driver's name tells them that the volume may lead to any files of the node. */
	bool is_plain = volume_kind_of(&v->options) == VOLUME_PLAIN;
	if (!is_plain && !w->shared && !w->anonymous)
		str_set(&w->driver, "local");
	if (!is_plain || volume_remote(agent_of(&s->w), v->mountpoint))
		return;
	w->empty = !access(v->mountpoint, F_OK) && volume_empty(v->mountpoint);
	/* The files of its image are no data in an anonymous volume that a service may keep. */
	if (w->anonymous && (v->stamp.generation || v->restored)) {
		if (v->restored && !w->empty)
			w->written_by = xstrdup(smap_get(&v->labels, ANONYMOUS_WRITTEN_BY));
		w->written = is_written_else_watched(s, v);
		w->empty = !w->written;
	}
	if (w->empty)
		w->size = 0;
	else
		measure(s, v->mountpoint, w);
}

static void add_data(struct survey *s, enum wire_data_kind kind, const char *name, const char *id, bool cached)
{
	size_t n = ++s->counts[kind];
	if (n <= WIRE_DATA_MAX)
		*LIST_ADD(&s->found.data) = (struct wire_data){ kind, xstrdup(name), xstrdup(id), .cached = cached };
	else if (n == WIRE_DATA_MAX + 1)
		*LIST_ADD(&s->found.data) = (struct wire_data){ kind, xstrdup("(and more)") };
}

/* An anonymous volume of no service. */
static void add_loose(struct survey *s, const struct agent_volume *v)
{
	if (!md_volume_options_shared(&v->options) &&
	    (v->options.n || volume_remote(agent_of(&s->w), v->mountpoint) || !volume_empty(v->mountpoint)))
		add_data(s, WIRE_LOOSE_VOLUME, v->name, NULL, false);
}

/* The stamp is read before the files, so a report with a generation tells of the files after that was decided. */
static void add(struct survey *s, const char *name)
{
	const char *dir = agent_of(&s->w)->volumes_dir;
	SCH_LOCAL(wire_volume, w);
	SCH_LOCAL(agent_volume, v);
	if (s->watch && folder_is_name(name))
		folders_refresh(dir, name, s->watch);
	if (!volume_find(dir, name, &w))
		return;
	if (!w.missing && volume_read(dir, name, &v)) {
		s->found.partial = true;
		return;
	}
	if (smap_get(&v.labels, VOLUME_ANONYMOUS) && !w.stamp.generation && !v.restored &&
	    !map_has(&s->of_services, name)) {
		add_loose(s, &v);
		return;
	}
	if (v.path)
		describe_folder(s, &v, &w);
	else if (!w.missing)
		describe(s, &v, &w);
	sch_copy(&wire_volume_schema, LIST_ADD(&s->found.volumes), &w);
}

static void run(struct work *w)
{
	struct survey *s = CONTAINER_OF(w, struct survey, w);
	CLEAN_STRS struct str_list names = { 0 };
	folders_register(agent_of(w)->volumes_dir, &s->folders);
	s->failed = !volumes_list(agent_of(w)->volumes_dir, &names);
	s->until = clock_mono_ns() + s->patience_ns;
	if (s->watch)
		folder_watch_begin(s->watch, agent_of(w)->state_dir);
	for (size_t i = 0; i < names.n; i++)
		if (s->found.volumes.n == WIRE_VOLUMES_MAX)
			s->found.partial = true;
		else
			add(s, names.v[i]);
	if (s->watch)
		folder_watch_end(s->watch, agent_of(w)->state_dir);
	folders_look(agent_of(w)->volumes_dir, &s->looks, &s->found);
	if (!binds_list(agent_of(w)->state_dir, &s->found))
		s->found.partial = true;
}

/* Those that no registry has. One without a name is left of a build or a pull, unless a service needs it. */
static void add_images(struct agent *a, struct survey *s)
{
	const struct image *const *all;
	size_t n = a->images ? images_list(a->images, &all) : 0;
	for (size_t i = 0; i < n; i++) {
		struct image_facts f = images_facts(NULL, all[i]);
		bool needed = f.needed_at && clock_wall_ns() - f.needed_at < NEEDED_NS;
		if (!f.in_registry && (f.named || needed))
			add_data(s, WIRE_IMAGE, f.named ? all[i]->tags.v[0] : all[i]->spare_of ?: f.id, f.id, f.fetched && !needed);
	}
}

static void add_containers(const struct agent *a, struct survey *s)
{
	struct wire_volumes *found = &s->found;
	CLEAN_MAP struct map by = { 0 };
	for (size_t i = 0; i < found->volumes.n; i++)
		map_put(&by, found->volumes.v[i].name, &found->volumes.v[i]);
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (!atask_standalone(t) || t->rec.removed || t->forget || t->replaced)
			continue;
		add_data(s, WIRE_CONTAINER, t->name, NULL, false);
		if (!found->standalone)
			found->standalone = xstrdup(t->name);
		for (size_t i = 0; i < t->rec.volumes.n; i++) {
			struct wire_volume *w = map_get(&by, t->rec.volumes.v[i]);
			if (w && w->containers.n < WIRE_VOLUME_CONTAINERS_MAX && !strs_has(&w->containers, t->name))
				strs_add(&w->containers, t->name);
		}
	}
}

static int by_name(const void *x, const void *y)
{
	return strcmp(((const struct wire_volume *)x)->name, ((const struct wire_volume *)y)->name);
}

/* The scope does not count, because plugins with the scope local have remote data too. */
static void add_of_plugins(const struct agent *a, struct wire_volumes *found)
{
	size_t local = found->volumes.n;
	MAP_FOREACH(&a->plugin_volumes, e) {
		const struct plugin_volume *v = volume_of_plugin(a, e->key);
		if (v && found->volumes.n == WIRE_VOLUMES_MAX)
			found->partial = true;
		else if (v)
			*LIST_ADD(&found->volumes) = (struct wire_volume){
				.name = xstrdup(e->key),
				.driver = xstrdup(v->v.driver),
				.shared = true,
				.anonymous = smap_get(&v->v.labels, VOLUME_ANONYMOUS) != NULL,
				.size = -1,
				.created_at = v->v.created_at,
			};
	}
	if (found->volumes.n > local)
		qsort(found->volumes.v, found->volumes.n, sizeof(*found->volumes.v), by_name);
}

static void done(struct work *w, int status)
{
	CLEAN_FREE struct survey *s = CONTAINER_OF(w, struct survey, w);
	s->failed |= status != 0;
	add_of_plugins(agent_of(w), &s->found);
	add_containers(agent_of(w), s);
	add_images(agent_of(w), s);
	s->cb(s->arg, s->failed ? NULL : &s->found);
	sch_clear(&wire_volumes_schema, &s->found);
	map_fini(&s->of_services);
	strs_clear(&s->folders);
	strs_clear(&s->looks);
}

void agent_survey_volumes(struct agent *a, const struct survey_spec *spec, agent_survey_fn cb, void *arg)
{
	struct survey *s = XNEW(struct survey);
	*s = (struct survey){ .patience_ns = spec->patience_ns,
		              .files_max = spec->files_max,
		              .watch = spec->watch,
		              .cb = cb,
		              .arg = arg };
	if (spec->looks)
		strs_add_all(&s->looks, spec->looks);
	if (s->watch)
		folder_watch_list_writers(s->watch, a);
	strs_add_all(&s->folders, &a->new_folders);
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (!a->binds_noted) /* an earlier release may have started it */
			binds_note(a->state_dir, &t->rec.task);
		for (size_t i = 0; !atask_standalone(t) && i < t->rec.volumes.n; i++)
			map_put(&s->of_services, t->rec.volumes.v[i], s);
	}
	a->binds_noted = true;
	/* A move may bring the volume of a sleeping service to a node where it has never had a task. */
	for (size_t i = 0; i < a->kept_volumes.n; i++)
		map_put(&s->of_services, a->kept_volumes.v[i], s);
	for (size_t i = 0; i < a->old_volumes.n; i++)
		map_put(&s->of_services, a->old_volumes.v[i], s);
	work_group_start(&a->work, &s->w, WORK_DISK, run, done);
}
