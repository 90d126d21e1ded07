/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/task/shaping.h"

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

static void lower_to_limits(const struct dp *d, const struct dp_task *t, uint64_t bits_per_s[DP_DIRECTION_MAX])
{
	const struct dp_bandwidth *b = map_get(&d->desired.bandwidths, t->service.s);
	for (size_t i = 0; b && i < DP_DIRECTION_MAX; i++)
		if (b->bits_per_s[i] && (!bits_per_s[i] || b->bits_per_s[i] < bits_per_s[i]))
			bits_per_s[i] = b->bits_per_s[i];
}

static int shape(const struct dp *d, struct dp_task *const *tasks, size_t n, struct mesh_err *err)
{
	uint64_t want[DP_DIRECTION_MAX] = { 0 };
	bool stands = true;
	for (size_t i = 0; i < n; i++)
		lower_to_limits(d, tasks[i], want);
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

int shaping_apply(struct dp *d, struct mesh_err *err)
{
	struct map pods = { 0 };
	int first = 0;
	if (!d->desired.whole)
		return 0;
	MAP_FOREACH(&d->tasks, e) {
		struct dp_task *t = e->value;
		if (t->shared) {
			CLEAN_FREE char *key = xasprintf("%llu", (unsigned long long)namespace_of(t));
			struct group *pod = MAP_ENSURE(&pods, key, struct group);
			vec_push(pod, t);
		} else if (!ID_EMPTY(t->service)) {
			int rc = shape(d, &t, 1, first ? NULL : err);
			first = first ? first : rc;
		}
	}
	MAP_FOREACH(&pods, e) {
		struct group *pod = e->value;
		int rc = shape(d, pod->data, pod->len, first ? NULL : err);
		first = first ? first : rc;
		vec_fini(pod);
		free(pod);
	}
	map_fini(&pods);
	return first;
}
