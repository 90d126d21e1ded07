/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The counts of the table "flows" (bpf/published/room.h). Those of the programs drift a little, for example when a table is
 * copied, so a walk corrects them.
 */
#include <sys/param.h>

#include <bpf/bpf.h>

#include "base/os/clock.h"
#include "dataplane/drivers/ebpf/internal.h"

#define RECOUNT_NS (10 * NS_PER_SEC)
#define RECOUNT_FACTOR 200 /* Counting takes at most the 200th part of the time. */

/* The uses of tasks come first, and then those of the services. As use_of() in bpf/balance/lb.h. */
static size_t owner_of(const struct ebpf *e, const struct abi_flow_key *k, const struct abi_flow *f)
{
	bool known = f->backend && f->backend < segments_size(&e->backends);
	uint32_t service = known ? backend_at(e, f->backend)->service : 0;

	return known ? ABI_TASK_USES + (size_t)service : be32toh(k->task) % ABI_TASK_USES;
}

/* NULL: the service is gone. */
static struct abi_use *use_at(const struct ebpf *e, size_t owner)
{
	if (owner < ABI_TASK_USES)
		return &e->runtime->task_use[owner];

	uint32_t service = (uint32_t)(owner - ABI_TASK_USES);

	return service_there(e, service) ? &e->services[service].use : NULL;
}

bool flows_delete(struct ebpf *e, const struct abi_flow_key *k, const struct abi_flow *f)
{
	struct abi_use *use = use_at(e, owner_of(e, k, f));

	if (bpf_map_delete_elem(e->table_fd[TABLE_FLOWS], k))
		return false;
	__atomic_fetch_sub(&e->runtime->flows_used, 1, __ATOMIC_RELAXED);
	if (use && !(f->tick & ABI_CLOSED))
		__atomic_fetch_sub(&use->flows, 1, __ATOMIC_RELAXED);
	if (use && (f->flags & FLOW_UNANSWERED))
		__atomic_fetch_sub(&use->unanswered, 1, __ATOMIC_RELAXED);
	return true;
}

struct count {
	int32_t before; /* the programs' count when the walk began */
	int32_t found;
};
struct owner {
	struct count flows, unanswered;
	__be32 task;
};
struct walk {
	const struct ebpf *e;
	struct owner *owners;
	size_t n;
	struct count all;
	uint64_t open, unanswered;
};

static void on_flow(void *arg, const void *key, const void *value)
{
	const struct abi_flow_key *k = key;
	const struct abi_flow *f = value;
	struct walk *w = arg;
	size_t owner = owner_of(w->e, k, f);
	bool unanswered = f->flags & FLOW_UNANSWERED;

	w->all.found++;
	w->open += f->state == FLOW_OPEN && !unanswered;
	w->unanswered += unanswered;
	if (owner >= w->n)
		return;
	w->owners[owner].flows.found += !(f->tick & ABI_CLOSED);
	w->owners[owner].unanswered.found += unanswered;
	w->owners[owner].task = k->task;
}

/* The walk may have missed what changed meanwhile, so a smaller difference stays. */
static void correct(int32_t *count, struct count c)
{
	int32_t now = __atomic_load_n(count, __ATOMIC_RELAXED);

	if (labs((long)now - c.found) > labs((long)now - c.before))
		__atomic_fetch_add(count, c.found - now, __ATOMIC_RELAXED);
}

static void begin_walk(struct walk *w)
{
	w->all.before = w->e->runtime->flows_used;
	for (size_t i = 0; i < w->n; i++) {
		const struct abi_use *use = use_at(w->e, i);
		if (use)
			w->owners[i] = (struct owner){ { use->flows }, { use->unanswered } };
	}
}

static void end_walk(struct ebpf *e, const struct walk *w)
{
	const struct owner *busiest = w->owners;

	correct(&e->runtime->flows_used, w->all);
	for (size_t i = 0; i < w->n; i++) {
		struct abi_use *use = use_at(e, i);
		if (!use)
			continue;
		correct(&use->flows, w->owners[i].flows);
		correct(&use->unanswered, w->owners[i].unanswered);
		if (w->owners[i].flows.found > busiest->flows.found)
			busiest = &w->owners[i];
	}
	e->flows_counted.open = w->open;
	e->flows_counted.unanswered = w->unanswered;
	e->flows_counted.busiest = (struct ip_addr){ { [10] = 0xff, 0xff } };
	memcpy(e->flows_counted.busiest.b + 12, &busiest->task, sizeof(busiest->task));
}

void flows_count(struct ebpf *e, int64_t now)
{
	if (now < e->flows_counted.due)
		return;

	size_t n = ABI_TASK_USES + MAX(e->free_services.next, 1u);
	CLEAN_FREE struct owner *owners = xcalloc(n, sizeof(*owners));
	struct walk w = { e, owners, n };

	pthread_mutex_lock(&e->lru_lock);
	int64_t began = clock_mono_ns();

	begin_walk(&w);
	if (!map_each(e->table_fd[TABLE_FLOWS], sizeof(struct abi_flow_key), sizeof(struct abi_flow), on_flow, &w))
		end_walk(e, &w);
	pthread_mutex_unlock(&e->lru_lock);
	e->flows_counted.due = now + MAX(RECOUNT_NS, RECOUNT_FACTOR * (clock_mono_ns() - began));
}
