/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The start and the end of the data plane's thread. */
#include <errno.h>
#include <malloc.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

#include "base/os/fs.h"
#include "base/os/thread.h"
#include "dataplane/node/mtu.h"
#include "dataplane/parts/dns/part.h"
#include "dataplane/thread/thread.h"

#define MARK_MAX 8

static struct dp *dp_new(const struct dp_config *c)
{
	struct dp *d = XNEW(struct dp);
	pthread_condattr_t attr;

	node_init(&d->node, c);
	parts_init(d);
	journal_init(&d->journal, c->state_dir);
	d->monitor = -1;

	pthread_mutex_init(&d->lock, NULL);
	pthread_condattr_init(&attr);
	pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	pthread_cond_init(&d->changed, &attr);
	pthread_condattr_destroy(&attr);
	return d;
}

/* remove: nothing stays in the kernel or on the disk. */
static void dp_free(struct dp *d, bool remove)
{
	parts_close(d, remove);
	if (remove)
		(void)unlink(d->journal.path); /* may not be there */
	journal_fini(&d->journal);
	node_fini(&d->node);

	for (struct cmd *c = d->head, *next; c; c = next) {
		next = c->next;
		cmd_free(c);
	}
	vec_fini(&d->attached);
	map_free_values(&d->problems);
	sch_clear(&dp_stats_schema, &d->stats);
	if (d->monitor >= 0)
		close(d->monitor);
	pthread_mutex_destroy(&d->lock);
	pthread_cond_destroy(&d->changed);
	free(d);
}

/* ---- opening, on the thread ----------------------------------------------------------------------- */

static int open_netlink(struct dp *d, struct mesh_err *err)
{
	int rc = kern_open(&d->node.wire.k, err);
	if (!rc)
		rc = nfnl_open(&d->node.nfnl, err);
	if (rc)
		return rc;

	d->monitor = kern_monitor_open(err);
	if (d->monitor < 0)
		return d->monitor;
	rc = node_watch_fd(&d->node, d->monitor);
	return rc ? mesh_fail(err, rc, "event loop") : 0;
}

static void *resolve_waiting(void *arg)
{
	struct dp *d = arg;
	for (const struct cmd *c = NULL; (c = queue_peek(d, c));)
		if (c->kind == CMD_ATTACH && d->node.desired.whole && tasks_networks_known(&d->node, c->attach))
			dns_attach_early(d->parts.dns, c->attach);
	return NULL;
}

/* The verifier takes seconds for the programs of a new build. Meanwhile tasks get the names of the saved state. */
static int open_driver(struct dp *d, struct mesh_err *err)
{
	pthread_t thread;

	journal_load(&d->journal, &d->node.desired);
	dns_apply_rules(d->parts.dns);
	dns_apply_names(d->parts.dns);
	int rc = thread_start(&thread, resolve_waiting, d);
	if (rc)
		return mesh_fail(err, rc, "thread");

	rc = driver_open(&d->node, err);
	pthread_mutex_lock(&d->lock);
	d->is_loaded = true;
	pthread_cond_broadcast(&d->changed);
	pthread_mutex_unlock(&d->lock);
	pthread_join(thread, NULL);

	if (!rc && d->node.driver->tunnel_mtu)
		d->node.driver->tunnel_mtu(&d->node, mtu_of_tunnel(&d->node));
	return rc;
}

static int open_all(struct dp *d, struct mesh_err *err)
{
	int rc = driver_choose(&d->node, err);
	if (!rc)
		rc = fs_make_dirs(d->node.config.state_dir, 0700, err);
	if (!rc)
		rc = open_netlink(d, err);
	if (!rc)
		rc = parts_open(d, true, err);
	if (!rc)
		rc = open_driver(d, err);
	return rc ? rc : parts_open(d, false, err);
}

/* The data plane could not be opened: refuses every command until dp_close, so that nobody waits for an answer. */
static void refuse_all(struct dp *d)
{
	struct pollfd wake = { .fd = d->node.wakefd, .events = POLLIN };
	uint64_t count;
	for (bool stop = false; !stop;) {
		for (struct cmd *c; (c = queue_pop(d, &stop));)
			cmd_refuse(d, c, mesh_err_text(&d->open_err, d->open_code));
		if (!stop && poll(&wake, 1, -1) > 0)
			(void)!read(d->node.wakefd, &count, sizeof(count)); /* only empties it */
	}
}

static void *run(void *arg)
{
	struct dp *d = arg;
	struct mesh_err err = { 0 };
	struct dp_report r = { .kind = DP_OPENED };

	int rc = open_all(d, &err);
	if (rc)
		rc = mesh_wrap(&err, rc, "data plane");
	malloc_trim(0); /* loading programs takes megabytes for a moment */
	pthread_mutex_lock(&d->lock);
	d->open_code = rc;
	d->open_err = err;
	d->is_open = true;
	pthread_cond_broadcast(&d->changed);
	pthread_mutex_unlock(&d->lock);
	node_report(&d->node, &r);
	if (rc)
		refuse_all(d);
	else
		loop_run(d);
	return NULL;
}

/* ---- for other threads ---------------------------------------------------------------------------- */

int dp_open(const struct dp_config *c, struct dp **out, struct mesh_err *err)
{
	if (!c->name || !*c->name || strlen(c->name) > MARK_MAX)
		return mesh_fail(err, MESH_E_INVALID, "name '%s': 1 to %d characters", c->name ? c->name : "",
		                 MARK_MAX);

	struct dp *d = dp_new(c);
	d->node.wakefd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	d->node.epfd = epoll_create1(EPOLL_CLOEXEC);
	int rc = d->node.wakefd < 0 || d->node.epfd < 0 ? -errno : node_watch_fd(&d->node, d->node.wakefd);
	if (!rc)
		rc = thread_start(&d->thread, run, d);
	if (rc) {
		dp_free(d, false);
		return mesh_fail(err, rc, "data plane: thread");
	}
	*out = d;
	return 0;
}

int dp_opened(struct dp *d, struct mesh_err *err)
{
	pthread_mutex_lock(&d->lock);
	while (!d->is_open)
		pthread_cond_wait(&d->changed, &d->lock);
	pthread_mutex_unlock(&d->lock);
	if (d->open_code && err)
		*err = d->open_err;
	return d->open_code;
}

static void stop(struct dp *d)
{
	pthread_mutex_lock(&d->lock);
	d->stop = true;
	pthread_mutex_unlock(&d->lock);
	node_wake(&d->node);
	pthread_join(d->thread, NULL);
}

void dp_close(struct dp *d)
{
	if (!d)
		return;
	stop(d);
	dp_free(d, false);
}

void dp_destroy(struct dp *d)
{
	if (!d)
		return;
	bool open = dp_opened(d, NULL) == 0;
	stop(d);
	dp_free(d, open);
}
