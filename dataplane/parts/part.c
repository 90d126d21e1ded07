/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/part.h"

#include "dataplane/netlink/held.h"

void dump_fini(struct dump *l)
{
	vec_fini(&l->links);
	vec_fini(&l->addrs);
	vec_fini(&l->held);
	vec_fini(&l->routes);
	vec_fini(&l->local);
	vec_fini(&l->nowhere);
}

int dump_read(struct kern *k, struct dump *l)
{
	struct kern_routes all = { 0 };
	int rc = kern_links(k, &l->links);
	if (!rc)
		rc = kern_addrs(k, &l->addrs);
	if (!rc)
		rc = kern_routes_with_local(k, &all);
	for (size_t i = 0; i < all.len; i++) {
		struct kern_routes *to = all.data[i].local ? &l->local : all.data[i].ifindex ? &l->routes : &l->nowhere;
		vec_push(to, all.data[i]);
	}
	vec_fini(&all);
	held_split(&l->local, &l->addrs, &l->held);
	return rc;
}

const struct kern_link *dump_link(const struct dump *l, int ifindex)
{
	for (size_t i = 0; i < l->links.len; i++)
		if (l->links.data[i].ifindex == ifindex)
			return &l->links.data[i];
	return NULL;
}

void pass_retry(struct pass *p, const char *problem)
{
	strs_add(&p->problems, problem);
	p->again = true;
}

bool turn_has(const struct turn *t, int fd)
{
	for (size_t i = 0; i < t->n_fds; i++)
		if (t->fds[i] == fd)
			return true;
	return false;
}

int64_t earliest(int64_t a, int64_t b)
{
	return !a || (b && b < a) ? b : a;
}
