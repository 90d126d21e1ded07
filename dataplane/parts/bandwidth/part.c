/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Gives each task the queues that the limits of its service ask for. The tasks of a pod use each other's
 * interfaces, so they share the lowest limit among them.
 */
#include "dataplane/parts/part.h"

#include <errno.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include "dataplane/netlink/queues.h"

/* The tasks of one network namespace. */
struct group VEC(struct dp_task *);

/* The task's process may have ended, but our socket in its namespace has not. */
static int open_namespace(const struct dp_task *t)
{
	int fd = ioctl(t->sd, SIOCGSKNS);
	return fd < 0 ? -errno : fd;
}

static uint64_t namespace_of(const struct dp_task *t)
{
	struct stat st;
	if (t->netns)
		return t->netns;
	CLEAN_CLOSE int ns = open_namespace(t);
	return ns >= 0 && fstat(ns, &st) == 0 ? st.st_ino : t->number;
}

static void lower_to_limits(const struct node *node, const struct dp_task *t, uint64_t bits_per_s[DP_DIRECTION_MAX])
{
	const struct dp_bandwidth *b = map_get(&node->desired.bandwidths, t->service.s);
	for (size_t i = 0; b && i < DP_DIRECTION_MAX; i++)
		if (b->bits_per_s[i] && (!bits_per_s[i] || b->bits_per_s[i] < bits_per_s[i]))
			bits_per_s[i] = b->bits_per_s[i];
}

static int shape(const struct node *node, struct dp_task *const *tasks, size_t n, struct mesh_err *err)
{
	uint64_t want[DP_DIRECTION_MAX] = { 0 };
	bool stands = true;

	for (size_t i = 0; i < n; i++)
		lower_to_limits(node, tasks[i], want);
	for (size_t i = 0; i < n; i++)
		stands &= tasks[i]->shaped && memcmp(tasks[i]->bits_per_s, want, sizeof(want)) == 0;
	if (stands)
		return 0;

	CLEAN_CLOSE int ns = open_namespace(tasks[0]);
	int rc = ns < 0 ? mesh_fail(err, ns, "its network namespace") : queues_set(ns, want, err);
	for (size_t i = 0; i < n; i++) {
		tasks[i]->shaped = !rc;
		memcpy(tasks[i]->bits_per_s, want, sizeof(want));
	}
	return rc ? mesh_wrap(err, rc, "bandwidth limit of task %s", tasks[0]->id.s) : 0;
}

/* Tries all tasks, and returns the first failure. */
static int shape_all(struct node *node, struct mesh_err *err)
{
	struct map pods = { 0 };
	int first = 0;

	MAP_FOREACH(&node->tasks, e) {
		struct dp_task *t = e->value;
		if (t->shared) {
			CLEAN_FREE char *key = xasprintf("%llu", (unsigned long long)namespace_of(t));
			struct group *pod = MAP_ENSURE(&pods, key, struct group);
			vec_push(pod, t);
		} else if (!ID_EMPTY(t->service)) {
			int rc = shape(node, &t, 1, first ? NULL : err);
			first = first ? first : rc;
		}
	}

	MAP_FOREACH(&pods, e) {
		struct group *pod = e->value;
		int rc = shape(node, pod->data, pod->len, first ? NULL : err);
		first = first ? first : rc;
		vec_fini(pod);
		free(pod);
	}
	map_fini(&pods);
	return first;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static void on_apply(void *arg, struct pass *pass)
{
	struct node *node = arg;
	struct mesh_err err = { 0 };

	int rc = node->attach_done && node->desired.whole ? shape_all(node, &err) : 0;
	if (rc)
		pass_retry(pass, mesh_err_text(&err, rc));
}

const struct part bandwidth_part = {
	.apply[AFTER_TABLES] = on_apply,
};
