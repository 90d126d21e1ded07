/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/text/prom.h"
#include "control/api/common/events.h"
#include "control/meshd/worker/disk.h"
#include "control/meshd/worker/session.h"

#define EVERY_MS 2000

/* Each of these directories may be on a file system of its own. */
enum { STATE, IMAGES, VOLUMES, TASKS, CONTAINERS, RAFT, PLACES };
static const char *const below[PLACES] = { "", "/images", "/volumes", "/tasks", "/containers", "/raft" };

struct place {
	char *path;
	bool own; /* it was measured, and no earlier place is on its file system */
	struct disk_usage usage;
	struct disk_verdict verdict;
};
struct disk {
	struct meshd *m;
	uv_timer_t timer;
	struct place places[PLACES];
	struct md_disk said; /* its text is of the moment when the state began */
	uint64_t said_free;
};

bool disk_measure(const char *path, struct disk_usage *u, dev_t *device)
{
	struct statvfs fs;
	struct stat st;
	if (stat(path, &st) || statvfs(path, &fs))
		return false;
	*device = st.st_dev;
	*u = (struct disk_usage){ .bytes = (uint64_t)(fs.f_blocks - fs.f_bfree + fs.f_bavail) * fs.f_frsize,
		                  .free = (uint64_t)fs.f_bavail * fs.f_frsize,
		                  .root_free = (uint64_t)fs.f_bfree * fs.f_frsize,
		                  .inodes = fs.f_files,
		                  .inodes_free = fs.f_ffree };
	return true;
}

static void measure_all(struct disk *d)
{
	dev_t devices[PLACES] = { 0 };
	for (size_t i = 0; i < PLACES; i++) {
		struct place *p = &d->places[i];
		p->own = disk_measure(p->path, &p->usage, &devices[i]);
		/* A directory that does not exist yet will be on the file system of the state. */
		p->verdict = p->own ? disk_assess(&p->usage, &d->m->opt->min_free, p->verdict.state)
		                    : d->places[STATE].verdict;
		for (size_t k = 0; k < i; k++)
			p->own = p->own && devices[k] != devices[i];
	}
}

static int rank_of(const struct place *p)
{
	return 2 * (int)p->verdict.state + (p->verdict.filling || p->verdict.exhausted);
}

static const struct place *fullest(const struct disk *d)
{
	const struct place *worst = &d->places[STATE];
	for (size_t i = 0; i < PLACES; i++)
		if (d->places[i].own && rank_of(&d->places[i]) > rank_of(worst))
			worst = &d->places[i];
	return worst;
}

struct disk_usage disk_usage_get(const struct disk *d)
{
	return d ? fullest(d)->usage : (struct disk_usage){ 0 };
}

/* A manager with a full disk may be unable to store that, so its event cannot come from the store. */
static void tell_locally(const struct disk *d)
{
	CLEAN_SMAP struct str_map attrs = { 0 };
	smap_set(&attrs, "name", d->m->opt->hostname);
	smap_set(&attrs, "reason", d->said.why);
	api_event(d->m->api, "local", "daemon", "disk_full", d->m->opt->hostname, &attrs);
}

static void change_state(struct disk *d, const struct place *p)
{
	d->said.state = p->verdict.state;
	free(d->said.why);
	d->said.why = disk_explain(&p->usage, &p->verdict, p->path);
	if (d->said.state)
		log_warn("the disk is %s, this node gets no new tasks reason=\"%s\"",
		         md_disk_state_names.names[d->said.state], d->said.why);
	else
		log_info("the disk has room again reason=\"%s\"", d->said.why);
	if (d->said.state == MD_DISK_FULL)
		tell_locally(d);
}

/* Managers store each new description, so small changes are not reported. */
static void look(struct disk *d)
{
	measure_all(d);
	const struct place *p = fullest(d);
	uint64_t room = d->places[VOLUMES].verdict.room;
	bool changed = (int)p->verdict.state != d->said.state;
	if (changed)
		change_state(d, p);
	if (!changed && room <= d->said_free + d->said_free / 4 && room >= d->said_free - d->said_free / 4)
		return;
	d->said_free = room;
	if (d->m->session)
		session_describe(d->m->session);
}

static void on_timer(uv_timer_t *t)
{
	struct disk *d = CONTAINER_OF(t, struct disk, timer);
	look(d);
	NODE_PARTS_CALL(&d->m->parts, disk, d->places[IMAGES].verdict.wanted);
}

struct disk *disk_open(struct meshd *m)
{
	struct disk *d = XNEW(struct disk);
	d->m = m;
	for (size_t i = 0; i < PLACES; i++)
		d->places[i].path = xasprintf("%s%s", m->opt->state, below[i]);
	(void)uv_timer_init(m->loop, &d->timer); /* cannot fail */
	uv_timer_start(&d->timer, on_timer, EVERY_MS, EVERY_MS);
	look(d);
	return d;
}

static void on_closed(uv_handle_t *h)
{
	CLEAN_FREE struct disk *d = CONTAINER_OF((uv_timer_t *)h, struct disk, timer);
	for (size_t i = 0; i < PLACES; i++)
		free(d->places[i].path);
	free(d->said.why);
}

void disk_close(struct disk *d)
{
	uv_close((uv_handle_t *)&d->timer, on_closed);
}

void disk_describe(const struct disk *d, struct md_node_description *out)
{
	if (!d)
		return;
	out->disk_free = d->said_free;
	out->disk = d->said.state ? sch_dup(&md_disk_schema, &d->said) : NULL;
}

const struct md_disk *disk_trouble(const struct disk *d)
{
	return d && d->said.state ? &d->said : NULL;
}

uint64_t disk_room_for_images(const struct disk *d)
{
	return d && !d->said.state ? d->places[IMAGES].verdict.room : 0;
}

void disk_prom(const struct disk *d, struct buf *out)
{
	static const struct {
		const char *name, *help;
		size_t at;
	} families[] = {
		{ "mesh_disk_bytes", "Size of a file system with the node's state.",
		  offsetof(struct disk_usage, bytes) },
		{ "mesh_disk_free_bytes", "Free bytes in it.", offsetof(struct disk_usage, free) },
		{ "mesh_disk_inodes", "Its inodes; 0 if it has no fixed number.", offsetof(struct disk_usage, inodes) },
		{ "mesh_disk_free_inodes", "Free inodes in it.", offsetof(struct disk_usage, inodes_free) },
	};
	if (!d)
		return;
	for (size_t f = 0; f < ARRAY_SIZE(families); f++) {
		prom_family(out, families[f].name, "gauge", families[f].help);
		for (const struct place *p = d->places; p < d->places + PLACES; p++) {
			uint64_t value;
			memcpy(&value, (const char *)&p->usage + families[f].at, sizeof(value));
			if (p->own)
				prom_u64(out, families[f].name, value, "path", p->path, PROM_END);
		}
	}
	prom_family(out, "mesh_disk_nearly_full", "gauge", "Does this node get no new tasks for lack of disk space?");
	prom_u64(out, "mesh_disk_nearly_full", d->said.state != MD_DISK_OK, PROM_END);
}

void disk_report(struct disk *d, struct findings *out)
{
	static const char mend[] =
		"free some space: `docker system df` there shows what takes it, `meshctl builder prune` there "
		"removes the build cache, and `meshctl image prune -a "
		"--all-nodes` also removes unused images that were loaded or built. meshd --min-free sets the limit";
	if (!d)
		return;

	look(d);
	const struct place *p = fullest(d);
	bool full = p->verdict.state == MD_DISK_FULL;
	CLEAN_FREE char *why = disk_explain(&p->usage, &p->verdict, p->path);
	if (p->verdict.exhausted && !full)
		finding_add(out, FINDING_ERROR, FOUND_DISK, NULL, mend,
		            "its disk is full for all users but root, and it gets no new tasks: %s", why);
	else if (p->verdict.state)
		finding_add(out, full ? FINDING_ERROR : FINDING_WARNING, FOUND_DISK, NULL, mend,
		            "its disk is %s, so it gets no %s: %s", md_disk_state_names.names[p->verdict.state],
		            full ? "tasks" : "new tasks", why);
	else if (p->verdict.filling)
		finding_add(out, FINDING_WARNING, FOUND_DISK, NULL, mend,
		            "its disk is filling up, and will soon take no new tasks: %s", why);
}
