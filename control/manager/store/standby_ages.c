/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/standby_ages.h"

#include <sys/param.h>

#include "base/core/mem.h"

struct pass {
	int64_t taken_at; /* This tells the pass from others. */
	int64_t seen_mono_ns;
};

static char *key_of(const struct md_volume *v, const struct md_volume_copy *c)
{
	return xasprintf("%s %s", v->meta.id, c->node.s);
}

static bool has_pass(const struct md_volume_copy *c)
{
	return c && c->role == COPY_STANDBY && c->seen_at > 0;
}

void standby_ages_fini(struct standby_ages *a)
{
	map_free_values(&a->passes);
}

static void forget_passes(struct standby_ages *a, const struct md_volume *was, const struct md_volume *is)
{
	LIST_EACH(&was->copies, const struct md_volume_copy, old) {
		const struct md_volume_copy *c = md_volume_copy_on(is, old->node.s);
		if (has_pass(c) && c->taken_at == old->taken_at)
			continue;

		CLEAN_FREE char *key = key_of(was, old);
		free(map_del(&a->passes, key));
	}
}

static void note_passes(struct standby_ages *a, const struct md_volume *v, int64_t wall_ns)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		CLEAN_FREE char *key = key_of(v, c);
		if (!has_pass(c) || map_has(&a->passes, key))
			continue;

		/* A manager that starts or catches up learns of a pass late. */
		int64_t delay = MAX(wall_ns - c->seen_at, 0);
		*MAP_ENSURE(&a->passes, key, struct pass) = (struct pass){ c->taken_at, a->mono_ns - delay };
	}
}

void standby_ages_event(struct standby_ages *a, const struct store_event *ev, int64_t wall_ns)
{
	if (ev->object != STORE_VOLUME)
		return;

	if (ev->old)
		forget_passes(a, ev->old, ev->new);
	if (ev->new)
		note_passes(a, ev->new, wall_ns);
}

int64_t standby_ages_get(const struct standby_ages *a, const struct md_volume *v, const struct md_volume_copy *c)
{
	CLEAN_FREE char *key = key_of(v, c);
	const struct pass *p = map_get(&a->passes, key);
	return p && p->taken_at == c->taken_at ? a->mono_ns - p->seen_mono_ns : 0;
}
