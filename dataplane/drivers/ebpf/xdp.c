// SPDX-License-Identifier: GPL-2.0-or-later
/* XDP on uplinks: attaches the program, and tells it what each link can do. */
#include <errno.h>

#include "dataplane/drivers/ebpf/internal.h"

int ebpf_attach_xdp(struct ebpf *e, unsigned ifindex, struct mesh_err *err)
{
	if (e->prog_fd[PROG_XDP] < 0)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "%s", e->xdp_reason);
	int rc = ebpf_attach_prog(e, PROG_XDP, ifindex, err);
	if (rc == -EBUSY || rc == -EEXIST)
		return mesh_fail(err, rc, "another XDP program is on it, which stays");
	return rc == -EOPNOTSUPP ? mesh_fail(err, rc, "its driver runs no XDP programs") : rc;
}

int ebpf_set_link(struct ebpf *e, unsigned ifindex, const struct ebpf_link *l, struct mesh_err *err)
{
	struct abi_link v = { .flags = (uint8_t)((l->tx ? LINK_TX : 0) | (l->redirect ? LINK_REDIRECT : 0)) };
	uint32_t key = ifindex;

	memcpy(v.mac, l->mac, sizeof(v.mac));
	int rc = table_set(&e->links, &key, &v, e->pass, "links", err);
	if (!rc)
		arrays_set_link(e, ifindex, &v);
	return rc;
}

void ebpf_detach_xdp(struct ebpf *e, unsigned ifindex)
{
	uint32_t key = ifindex;

	arrays_set_link(e, ifindex, NULL);
	table_del(&e->links, &key);
	ebpf_detach_prog(e, PROG_XDP, ifindex);
}
