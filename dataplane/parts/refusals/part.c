/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/refusals/part.h"

#include <errno.h>
#include <pthread.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "dataplane/node/peer.h"
#include "dataplane/parts/dns/part.h"
#include "dataplane/parts/refusals/describe.h"

#define SAVE_EVERY_NS (60 * NS_PER_SEC)
#define EXPIRE_EVERY_NS (3600 * NS_PER_SEC)

struct refusals_part {
	struct node *node;
	struct dns_part *dns;
	char *path;
	pthread_mutex_t lock; /* of all */
	struct refusals all;
	bool unsaved;
	int64_t save_at, expire_at; /* the earliest times */
};

/* ---- counting ---- */

struct taking {
	struct refusals_part *self;
	struct keyed_services services; /* empty until an entry needs them */
};

static char *host_of(const struct refusals_part *self, const struct ebpf_refusal *r)
{
	const struct dp_task *t = r->client || r->to_service ? NULL : peer_task_here(self->node, &r->from);
	char name[DP_NAME_MAX];
	return t && dns_asked_name(self->dns, &t->service, &r->to, name) ? xstrdup(name) : NULL;
}

static void on_refusal(void *arg, const struct ebpf_refusal *r)
{
	struct taking *taking = arg;
	struct refusals_part *self = taking->self;
	int64_t offset = clock_wall_ns() - clock_mono_ns();
	SCH_LOCAL(refusal, what);

	if (!taking->services.len)
		describe_services(self->node, &taking->services);
	if (r->reason) {
		describe_refusal(self->node, &taking->services, r, &what);
		what.host = host_of(self, r);
	}

	struct refusal_span span = { r->first_ns + offset, r->last_ns + offset, r->packets };
	pthread_mutex_lock(&self->lock);
	refusals_add(&self->all, r->reason ? &what : NULL, span);
	pthread_mutex_unlock(&self->lock);
	self->unsaved = true;
}

void refusals_take(struct refusals_part *self)
{
	struct taking taking = { .self = self };

	if (self->node->driver->policy)
		ebpf_refusals_take(self->node->ebpf, on_refusal, &taking);
	vec_fini(&taking.services);
}

void refusals_copy(struct refusals_part *self, int64_t since, struct refusals_window *out)
{
	pthread_mutex_lock(&self->lock);
	refusals_since(&self->all, since, clock_wall_ns(), out);
	pthread_mutex_unlock(&self->lock);
}

/* ---- the file ---- */

static void load(struct refusals_part *self)
{
	CLEAN_BUF struct buf b = { 0 };
	struct mesh_err err = { 0 };

	int rc = fs_read(self->path, REFUSALS_FILE_MAX, &b, &err);
	if (!rc)
		rc = refusals_decode(b.data, b.len, &self->all);
	if (rc && rc != -ENOENT)
		log_warn("the summary of refused packets begins anew path=%s error=\"%s\"", self->path,
		         mesh_err_text(&err, rc));
}

/* After a failure, the next refusal causes another attempt. */
static void save(struct refusals_part *self)
{
	CLEAN_BUF struct buf b = { 0 };
	struct mesh_err err = { 0 };

	sch_encode(&refusals_schema, &self->all, &b);
	int rc = fs_write(self->path, b.data, b.len, 0600, FS_CACHED, &err);
	if (rc)
		log_warn("the summary of refused packets is not saved error=\"%s\"", mesh_err_text(&err, rc));
	self->unsaved = false;
}

/* ---- the part ---- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *err)
{
	struct refusals_part *self = arg;
	(void)err;

	self->dns = others->dns;
	self->path = xasprintf("%s/refusals", self->node->config.state_dir);
	pthread_mutex_init(&self->lock, NULL);
	load(self);
	return 0;
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct refusals_part *self = arg;
	if (!turn->second)
		return;

	refusals_take(self);
	if (turn->now >= self->expire_at) {
		pthread_mutex_lock(&self->lock);
		self->unsaved |= refusals_expire(&self->all, clock_wall_ns());
		pthread_mutex_unlock(&self->lock);
		self->expire_at = turn->now + EXPIRE_EVERY_NS;
	}
	if (self->unsaved && turn->now >= self->save_at) {
		save(self);
		self->save_at = turn->now + SAVE_EVERY_NS;
	}
}

static void on_remove(void *arg)
{
	struct refusals_part *self = arg;
	(void)unlink(self->path); /* may not be there */
	self->unsaved = false;
}

/* What the programs have counted since the last second stays in their table, for the next daemon. */
static void on_close(void *arg)
{
	struct refusals_part *self = arg;

	if (self->unsaved)
		save(self);
	sch_clear(&refusals_schema, &self->all);
	pthread_mutex_destroy(&self->lock);
	free(self->path);
}

const struct part refusals_part = {
	.size = sizeof(struct refusals_part),
	.open = on_open,
	.poll = on_poll,
	.remove = on_remove,
	.close = on_close,
};
