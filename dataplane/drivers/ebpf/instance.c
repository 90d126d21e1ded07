// SPDX-License-Identifier: GPL-2.0-or-later
/* A struct ebpf: made with the maps of one directory, and freed. */

#include "base/os/log.h"
#include "dataplane/drivers/ebpf/internal.h"
#include "dataplane/drivers/ebpf/tables/cgroup.h"

void ebpf_close(struct ebpf *e)
{
	if (!e)
		return;
	watch_close(e);
	lb_fini(e);
	ebpf_unload(e);
	MAP_FOREACH(&e->networks, n)
		free(n->value);
	map_fini(&e->networks);
	vec_fini(&e->attached);
	pthread_mutex_destroy(&e->lru_lock);
	free(e->pin_dir);
	free(e->map_dir);
	free(e->link_dir);
	free(e);
}

static uint32_t flows_max(const struct ebpf_config *c)
{
	uint32_t asked = c->flows_max ? c->flows_max : 65536, flows = sizes_flows_within(asked, cgroup_memory_limit());

	if (flows < asked)
		log_info("the memory limit of meshd's cgroup lowers --flows from=%u to=%u", asked, flows);
	return flows;
}

char *ebpf_map_dir(const struct ebpf_config *c)
{
	return xasprintf("%s/maps%d", c->pin_dir, ABI_LAYOUT);
}

int ebpf_open_in(const struct ebpf_config *c, const char *map_dir, const char *old_dir, struct ebpf **out,
                 struct mesh_err *err)
{
	struct ebpf *e = XNEW(struct ebpf);
	int rc;

	e->pin_dir = xstrdup(c->pin_dir);
	e->map_dir = xstrdup(map_dir);
	e->handover = old_dir != NULL;
	e->old_dir = old_dir;
	e->link_dir = xasprintf("%s/links", c->pin_dir);
	e->use_tcx = !c->no_tcx;
	e->flows_max = flows_max(c);
	e->caches_max = c->caches_max ? c->caches_max : e->flows_max;
	e->grows = c->grows && !old_dir; /* a hand-over writes past the tables' owners */
	e->pass = 1;
	e->btf_fd = -1;
	pthread_mutex_init(&e->lru_lock, NULL);
	rc = ebpf_load(e, c, err);
	if (rc) {
		ebpf_close(e);
		return rc;
	}
	lb_adopt(e);
	*out = e;
	return 0;
}
