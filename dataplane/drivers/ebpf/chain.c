// SPDX-License-Identifier: GPL-2.0-or-later
#include "dataplane/drivers/ebpf/chain.h"

#include <errno.h>
#include <stdio.h>

#include <bpf/bpf.h>

#include "bpf/published/shared_abi.h"
#include "dataplane/drivers/ebpf/internal.h"

#define TCX_PROGRAMS_MAX 64 /* the kernel's limit */

bool chain_is_ours(const struct tc_filter *f)
{
	return f->handle == FILTER_HANDLE && streq(f->kind, "bpf");
}

void ebpf_set_shared(struct ebpf *e, uint32_t links)
{
	uint32_t protocols = e->runtime->firewall & ~ABI_SHARED_BITS;

	__atomic_store_n(&e->runtime->firewall, protocols | links, __ATOMIC_RELEASE);
}

static void note_ours(struct dp_chain *c)
{
	c->attached = true;
	c->first |= !*c->other;
}

static int note_program(struct dp_chain *c, uint32_t id)
{
	CLEAN_CLOSE int fd = bpf_prog_get_fd_by_id(id);
	struct bpf_prog_info info = {};
	uint32_t len = sizeof(info);

	if (fd < 0 || bpf_obj_get_info_by_fd(fd, &info, &len))
		return -errno;
	if (starts_with(info.name, "from_uplink"))
		note_ours(c);
	else if (!*c->other)
		snprintf(c->other, sizeof(c->other), "the tcx program %s", *info.name ? info.name : "without a name");
	return 0;
}

int dp_chain_read(unsigned ifindex, struct dp_chain *out)
{
	uint32_t ids[TCX_PROGRAMS_MAX], n = ARRAY_SIZE(ids), flags;
	CLEAN_VEC struct tc_filters filters = { 0 };

	*out = (struct dp_chain){ 0 };
	if (bpf_prog_query((int)ifindex, TCX_INGRESS, 0, &flags, ids, &n))
		n = 0; /* the kernel has no tcx, or the link has no program */
	for (uint32_t i = 0; i < n; i++) {
		int rc = note_program(out, ids[i]);
		if (rc)
			return rc;
	}

	int rc = filters_read_ingress(ifindex, &filters);
	VEC_EACH(&filters, const struct tc_filter, f) {
		if (chain_is_ours(f))
			note_ours(out);
		else if (!*out->other)
			snprintf(out->other, sizeof(out->other), "the %s filter with pref %u", f->kind, f->priority);
	}
	return rc;
}
