/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The services of a stack file, drawn at random with all features at once, and the specs that a deploy sends for them. */
#pragma once

#include "base/spec/folders.h"
#include "control/model/labels/cron.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"
#include "control/model/volumes/standby.h"
#include "tests/sim/cluster.h"

#define FILES_MAX 11
#define DATA_PATH "/data"
#define LABEL_EDITION "edition" /* counts the changes of the file */
#define CONNECTIONS_EACH 10     /* the target of autoscaling */
#define STANDBY_EVERY_S 3
#define STANDBY_MAX_AGE_S 10

enum kind { REPLICATED, GLOBAL, JOB, GLOBAL_JOB };
enum data {
	NO_VOLUME,
	SINGLE,     /* one replica with a named volume */
	BY_SLOT,    /* a volume for each replica */
	COPY_EACH,  /* several replicas with one name */
	DISPOSABLE, /* one replica with a cache */
	FROM_IMAGE, /* one replica, with an anonymous volume that its image declares */
};
enum quality { GOOD, CRASHES, MISSING };
enum standby { NO_STANDBY, BY_HAND, FAILS_OVER };

/* One service of the file. The tag of its image has its release and its quality: "program:3-crashes". */
static struct file {
	char name[8];
	enum kind kind;
	uint64_t replicas;
	unsigned min, max; /* max 0: not autoscaled; min 0: it sleeps */
	enum data data;
	bool in_folder; /* Its data is in a folder, and not in a named volume. */
	enum standby standby;
	bool stateful, on_overlay;
	bool in_group;            /* It is one member of a group that has a service for each. */
	bool has_check;           /* It has the label mesh.ready. */
	const struct file *pod;   /* the first service of its pod, whose volume it shares */
	const struct file *split; /* gets half of its traffic */
	struct md_update_config update;
	int restart; /* of a job, like the next three */
	uint64_t attempts;
	const char *overlap; /* NULL: it does not run by the clock */
	unsigned fails;      /* per cent of its tasks */
	unsigned edition, release;
	enum quality image;
	/* What has happened to the service: */
	uint64_t clients;    /* open connections */
	unsigned zeroed;     /* the last release during which a user scaled it to 0 */
	unsigned untried;    /* a release that was deployed while it slept, until an update begins */
	struct volume *kept; /* the anonymous volume of the first task that served ... */
	uint64_t kept_at;    /* ... and the index of the command that stored that */
	uint64_t runs;       /* of a job by the clock */
	int64_t scheduled;   /* when the leader first computed its next time */
	bool update_began;   /* An update has begun since the last one completed. */
	bool all_were_ready; /* It had several tasks then, and all were ready. */
} files[FILES_MAX];
static size_t n_files;
static bool mixed; /* The seed also draws readiness, a group, folders, standbys and reboots. */

static bool is_job(const struct file *f)
{
	return f->kind >= JOB;
}

static bool sleeps(const struct file *f)
{
	return f->max && !f->min;
}

/* Members with one name for their volume are never on one machine. */
#define OWN_MACHINES_MAX 2
static bool needs_own_machine(const struct file *f)
{
	return f->stateful && f->data == COPY_EACH;
}

static bool binds(const struct file *f)
{
	return f->data == SINGLE || f->data == BY_SLOT || f->data == FROM_IMAGE;
}

static bool runs_alone(const struct file *f)
{
	return f->data == SINGLE || f->data == DISPOSABLE || f->data == FROM_IMAGE;
}

static bool are_peers(const struct file *a, const struct file *b)
{
	return a == b || (a->in_group && b->in_group);
}

static struct file *file_named(const char *name)
{
	return &files[strtoul(name + 1, NULL, 10)];
}

static const struct md_service *service_of(const struct store *s, const struct file *f)
{
	return store_by_name(s, STORE_SERVICE, f->name);
}

static unsigned release_of(const struct md_task_spec *t)
{
	return (unsigned)strtoul(strchr(t->container->image, ':') + 1, NULL, 10);
}

static enum quality image_of(const struct md_task_spec *t)
{
	if (strstr(t->container->image, "good"))
		return GOOD;
	return strstr(t->container->image, "crashes") ? CRASHES : MISSING;
}

/* Returns a volume's name or a folder's path. slot: its number, or the placeholder for it. The caller frees. */
static char *mount_source(const struct file *f, const char *slot)
{
	return xasprintf("%s%s-%s", f->in_folder ? "/srv/" : "", f->pod ? f->pod->name : f->name,
	                 f->data == BY_SLOT ? slot : "data");
}

/* ---- drawing ---- */

static struct file *file_add(enum kind kind)
{
	struct file *f = &files[n_files];
	*f = (struct file){ .kind = kind, .replicas = 1, .edition = 1, .release = 1 };
	snprintf(f->name, sizeof(f->name), "s%u", (unsigned char)n_files++);
	f->update = (struct md_update_config){ .parallelism = chance(70) ? 1 : 2, .monitor = 2 * SEC };
	f->update.order = chance(50) ? MD_ORDER_START_FIRST : MD_ORDER_STOP_FIRST;
	f->update.failure_action = MD_FAILURE_PAUSE + (int)below(3);
	return f;
}

static struct file *draw_replicated(void)
{
	struct file *f = file_add(REPLICATED);
	f->data = (enum data)below(FROM_IMAGE + 1);
	bool one = runs_alone(f);
	f->replicas = one ? 1 : 1 + below(3) + (f->data != BY_SLOT);
	if (chance(50)) {
		f->min = one || chance(60) ? 0 : 1;
		f->max = one ? 1 : 4;
	}
	return f;
}

static void draw_pod(void)
{
	struct file *first = draw_replicated(), *second = file_add(REPLICATED);
	first->min = first->max = 0;
	first->data = first->data == FROM_IMAGE ? SINGLE : first->data;
	first->pod = second->pod = first;
	first->update.order = second->update.order = MD_ORDER_STOP_FIRST;
	second->replicas = first->replicas;
	second->data = first->data == DISPOSABLE || chance(50) ? first->data : NO_VOLUME;
}

static void draw_job(void)
{
	static const char *const overlaps[] = { "skip", "queue", "replace" };
	struct file *f = file_add(chance(75) ? JOB : GLOBAL_JOB);
	f->data = f->kind == JOB && chance(40) ? SINGLE : NO_VOLUME;
	f->replicas = f->data ? 1 : 1 + below(3);
	f->overlap = chance(50) ? overlaps[below(3)] : NULL;
	f->restart = chance(40) ? MD_RESTART_NONE : MD_RESTART_ON_FAILURE;
	f->attempts = f->restart == MD_RESTART_NONE ? 0 : below(3);
	f->fails = (unsigned)below(3) * 50;
	if (f->restart != MD_RESTART_NONE && !f->attempts && !f->overlap && f->fails == 100)
		f->fails = 50; /* it would never end */
}

static void draw_files(void)
{
	n_files = 0;
	struct file *front = draw_replicated(), *other = draw_replicated();
	front->split = chance(50) ? other : NULL;
	draw_job();
	if (chance(50))
		draw_pod();
	else
		(void)draw_replicated();
	if (chance(30))
		(void)file_add(GLOBAL);
	if (chance(30))
		draw_job();
}

/* The second service of a pod is stateful only sometimes. */
static void draw_members(unsigned percent)
{
	for (struct file *f = files; f < files + n_files; f++) {
		bool follows = f->pod && f->pod != f;
		bool drawn = percent == 100 || chance(percent);
		f->stateful = drawn && !is_job(f) && !f->max && (!follows || chance(50));
		f->on_overlay = true;
	}

	for (struct file *f = files; f < files + n_files; f++)
		for (struct file *mate = files; needs_own_machine(f) && mate < files + n_files; mate++)
			if (mate == f || (f->pod && mate->pod == f->pod))
				mate->replicas = OWN_MACHINES_MAX;
}

static void draw_group(void)
{
	enum data data = chance(75) ? SINGLE : NO_VOLUME;
	for (uint64_t members = 2 + below(2); members > 0; members--) {
		struct file *f = file_add(REPLICATED);
		f->data = data;
		f->stateful = f->on_overlay = f->in_group = true;
	}
}

/* The services of a pod have one volume. */
static void draw_storage(struct file *f, bool right_clocks)
{
	if (f->data != SINGLE && f->data != BY_SLOT)
		return;

	if (f->pod && f->pod != f) {
		f->in_folder = f->pod->in_folder;
		f->standby = f->pod->standby;
	} else if (chance(35)) {
		f->in_folder = true;
	} else if (chance(80)) {
		/* The leader takes a standby's age from wall clocks, so after its clock is set back a stale one takes over. */
		f->standby = right_clocks && chance(90) ? FAILS_OVER : BY_HAND;
	}
}

static void draw_mixed(bool right_clocks)
{
	draw_members(50);
	if (chance(70))
		draw_group();
	/* Few of the other services have several replicas that stay awake. */
	if (chance(50))
		file_add(REPLICATED)->replicas = 3;

	for (struct file *f = files; f < files + n_files; f++) {
		f->has_check = !is_job(f) && chance(50);
		draw_storage(f, right_clocks);
	}
}

/* ---- specs ---- */

MESH_PRINTF(3, 4) static void label(struct md_service_spec *s, const char *key, const char *fmt, ...)
{
	char text[64];
	va_list ap;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	smap_set(&s->labels, key, text);
}

static void put_labels(const struct file *f, struct md_service_spec *s)
{
	label(s, LABEL_EDITION, "%u", f->edition);
	if (f->max) {
		label(s, "mesh.autoscale", "%u-%u", f->min, f->max);
		label(s, "mesh.autoscale.connections", "%d", CONNECTIONS_EACH);
		label(s, "mesh.autoscale.down", "4s");
	}
	if (sleeps(f))
		label(s, "mesh.autoscale.idle", "3s");
	if (f->data == DISPOSABLE)
		label(s, "mesh.volumes", "disposable");
	if (f->pod)
		label(s, MD_LABEL_POD, "pod");
	if (f->pod && f->pod != f)
		label(s, MD_LABEL_POD_AFTER, "%s", f->pod->name);
	if (f->stateful)
		label(s, MD_LABEL_STATEFUL, "true");
	if (f->in_group)
		label(s, MD_LABEL_STACK, "group");
	if (f->has_check)
		label(s, MD_LABEL_READY, "check");
	if (f->in_folder)
		label(s, FOLDER_LABEL DATA_PATH, "true");
	if (f->split)
		label(s, "mesh.split", "%s=50,%s=50", f->name, f->split->name);
	if (f->overlap) {
		label(s, MD_LABEL_CRON, "* * * * *");
		label(s, MD_LABEL_CRON ".overlap", "%s", f->overlap);
	}
}

static void put_mode(const struct file *f, struct md_mode *m)
{
	if (f->kind == REPLICATED) {
		m->replicated = XNEW(struct md_replicated);
		m->replicated->replicas = (struct opt_u64){ true, f->replicas };
	} else if (f->kind == JOB) {
		m->replicated_job = XNEW(struct md_replicated_job);
		m->replicated_job->max_concurrent = (struct opt_u64){ true, f->replicas > 1 ? 2 : 1 };
		m->replicated_job->total_completions = (struct opt_u64){ true, f->replicas };
	} else if (f->kind == GLOBAL) {
		m->global = XNEW(struct md_empty);
	} else {
		m->global_job = XNEW(struct md_empty);
	}
}

static void put_mount(const struct file *f, struct md_mount *m)
{
	m->type = f->in_folder ? MD_MOUNT_BIND : MD_MOUNT_VOLUME;
	m->source = mount_source(f, "{{.Task.Slot}}");
	m->target = xstrdup(DATA_PATH);
	if (f->in_folder) {
		m->bind = XNEW(struct md_bind_options);
		m->bind->create_mountpoint = true;
	}
	if (!f->standby)
		return;

	CLEAN_FREE char *every = xasprintf("%ds", STANDBY_EVERY_S);
	CLEAN_FREE char *max_age = xasprintf("%ds", STANDBY_MAX_AGE_S);
	m->volume = XNEW(struct md_volume_options);
	smap_set(&m->volume->labels, MD_LABEL_COPIES, "2");
	smap_set(&m->volume->labels, MD_LABEL_COPIES_EVERY, every);
	if (f->standby == FAILS_OVER) {
		smap_set(&m->volume->labels, MD_LABEL_COPIES_FAILOVER, "auto");
		smap_set(&m->volume->labels, MD_LABEL_COPIES_MAX_AGE, max_age);
	}
}

/* The caller clears out. */
static void file_spec(const struct file *f, struct md_service_spec *out)
{
	static const char *const images[] = { "good", "crashes", "missing" };
	*out = (struct md_service_spec){ .name = xstrdup(f->name) };
	put_labels(f, out);
	put_mode(f, &out->mode);
	struct md_container_spec *c = out->task.container = sch_new(&md_container_spec_schema);
	c->image = xasprintf("program:%u-%s", f->release, images[f->image]);
	c->stop_grace_period = (struct opt_i64){ true, 3 * SEC };
	if (f->data && f->data != FROM_IMAGE)
		put_mount(f, LIST_ADD(&c->mounts));
	if (f->on_overlay)
		LIST_ADD(&out->task.networks)->target = xstrdup("blue");
	out->task.restart = XNEW(struct md_restart_policy);
	*out->task.restart = (struct md_restart_policy){ .condition = is_job(f) ? f->restart : MD_RESTART_ANY,
		                                         .delay = { true, SEC },
		                                         .max_attempts = { true, f->attempts } };
	if (is_job(f))
		return;
	out->update = xmemdup(&f->update, sizeof(f->update));
	out->rollback = xmemdup(&f->update, sizeof(f->update));
	out->rollback->failure_action = MD_FAILURE_PAUSE;
	out->endpoint = sch_new(&md_endpoint_spec_schema);
	*LIST_ADD(&out->endpoint->ports) = (struct md_port){ .protocol = MD_PROTO_TCP,
		                                             .target = 80 + (uint32_t)(f - files),
		                                             .mode = MD_PUBLISH_INGRESS };
}
