/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/ebpf/uplinks.h"

#include <stdio.h>

#include "base/os/log.h"
#include "dataplane/netlink/xdp_link.h"

static struct xdp_uplink *uplink_of(struct xdp_uplinks *all, int ifindex)
{
	for (size_t i = 0; i < all->len; i++)
		if (all->data[i].ifindex == ifindex)
			return &all->data[i];
	struct xdp_uplink u = { .ifindex = ifindex, .why_not = "not asked yet" };
	if (!if_indextoname((unsigned)ifindex, u.name))
		snprintf(u.name, sizeof(u.name), "%d", ifindex);
	vec_push(all, u);
	return &all->data[all->len - 1];
}

/* NULL, or why not: static, or in err. */
static const char *attach(struct ebpf *e, int ifindex, struct mesh_err *err)
{
	struct xdp_link l = { 0 };
	const char *why = xdp_link_get((unsigned)ifindex, &l);
	if (why)
		return why;

	int rc = ebpf_attach_xdp(e, (unsigned)ifindex, err);
	/* Asked again: some drivers can send only once a program is attached. */
	why = rc ? NULL : xdp_link_get((unsigned)ifindex, &l);
	if (why)
		return why;

	struct ebpf_link link = { .tx = l.tx, .redirect = l.redirect };
	memcpy(link.mac, l.mac, sizeof(link.mac));
	rc = rc ? rc : ebpf_set_link(e, (unsigned)ifindex, &link, err);
	return rc ? mesh_err_text(err, rc) : NULL;
}

static void set(struct ebpf *e, struct xdp_uplink *u)
{
	struct mesh_err err = { 0 };
	char before[sizeof(u->why_not)];
	const char *why = attach(e, u->ifindex, &err);

	snprintf(before, sizeof(before), "%s", u->why_not);
	snprintf(u->why_not, sizeof(u->why_not), "%s", why ? why : "");
	if (why)
		ebpf_detach_xdp(e, (unsigned)u->ifindex);
	if (strcmp(before, u->why_not) == 0)
		return;

	if (why)
		log_warn("no XDP on a link, tc does all of it link=%s reason=\"%s\"", u->name, why);
	else
		log_info("XDP on a link link=%s", u->name);
}

void xdp_uplinks_attach(struct xdp_uplinks *all, struct ebpf *e, int ifindex)
{
	set(e, uplink_of(all, ifindex));
}

void xdp_uplinks_forget(struct xdp_uplinks *all, int ifindex)
{
	for (size_t i = all->len; i-- > 0;)
		if (all->data[i].ifindex == ifindex)
			vec_remove(all, i);
}

void xdp_uplinks_check(struct xdp_uplinks *all, struct ebpf *e, bool retry)
{
	for (size_t i = 0; i < all->len; i++)
		if (retry || !all->data[i].why_not[0])
			set(e, &all->data[i]);
}

size_t xdp_uplinks_format(const struct xdp_uplinks *all, char *out, size_t size)
{
	size_t n = 0;
	for (size_t i = 0; i < all->len && n < size; i++) {
		const struct xdp_uplink *u = &all->data[i];
		n += (size_t)snprintf(out + n, size - n, "; %sXDP on %s%s%s", u->why_not[0] ? "no " : "", u->name,
		                      u->why_not[0] ? ": " : "", u->why_not);
	}
	return n;
}
