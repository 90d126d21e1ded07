/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/forwarding/forwarding.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/schema.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/nftables/read.h"

#define RECORD_MAX 65536
#define TRIES 8 /* a dump is torn when links change meanwhile */
#define REDIRECTS "net/ipv4/conf/all/accept_redirects"

/* IPv4 or IPv6. */
struct family {
	bool six;
	const char *ip, *sysctl;
	char *record;            /* the file's path; it has a line for each of routing */
	bool limited;            /* the switch was off */
	struct str_list routing; /* links that forwarded by a switch of their own then */
	char *rules;             /* in force; NULL: not known */
};

struct forwarding {
	struct forwarding_config c;
	char table[32];
	struct family families[2];
	struct str_list outer; /* bridges that lead to other machines */
	bool guests;           /* there is another bridge */
	bool failing;          /* the log has the error */
};

static bool is_on(const char *sysctl)
{
	char value[16];
	return sysctl_get(sysctl, value, sizeof(value)) == 0 && !streq(value, "0");
}

/* IPv6 has one since Linux 6.17. */
static char *link_switch(const struct family *p, const char *link)
{
	return xasprintf(p->six ? "net/ipv6/conf/%s/force_forwarding" : "net/ipv4/conf/%s/forwarding", link);
}

/* ---- rules --------------------------------------------------------------------------------------- */

static bool is_outer(const struct kern_link *bridge, const struct kern_links *links, const struct kern_routes *routes)
{
	for (size_t i = 0; i < links->len; i++) {
		const struct kern_link *l = &links->data[i];
		if (l->master == bridge->ifindex && !streq(l->kind, "veth") && !streq(l->kind, "tun") &&
		    !streq(l->kind, "dummy"))
			return true;
	}
	for (size_t i = 0; i < routes->len; i++)
		if (routes->data[i].ifindex == bridge->ifindex && !routes->data[i].prefix)
			return true;
	return false;
}

/* The kernel allows names that the text of a rule cannot have. */
static bool is_quotable(const char *link)
{
	return *link && strlen(link) < IFNAMSIZ && !strpbrk(link, "\"*\\/");
}

static void put_bridges(struct buf *out, const struct str_list *outer)
{
	for (size_t i = 0; i < outer->n; i++) {
		const char *name = outer->v[i];
		if (!is_quotable(name))
			return;
		/* With br_netfilter, frames between the ports of a bridge pass this hook too. */
		buf_printf(out, " iifname \"%s\" oifname != \"%s\" counter name \"dropped\" drop\n", name, name);
	}
	buf_puts(out, " meta iifkind \"bridge\" accept\n");
}

/* Our other tables decide about our devices. Answers that the programs leave to the stack come in by lo. */
static char *rules_text(const struct forwarding *f, const struct family *p)
{
	struct buf out = { 0 };
	buf_puts(&out, " ct state established,related accept\n");
	buf_printf(&out, " iifname \"%s*\" accept\n oifname \"%s*\" accept\n", f->c.mark, f->c.mark);
	buf_printf(&out, " iifname \"%s\" accept\n iifname \"lo\" accept\n", f->c.nat_name);
	buf_puts(&out, " ct status dnat accept\n iifname \"docker*\" accept\n");
	for (size_t i = 0; i < p->routing.n; i++)
		buf_printf(&out, " iifname \"%s\" accept\n", p->routing.v[i]);
	put_bridges(&out, &f->outer);
	buf_puts(&out, " counter name \"dropped\" drop\n");
	return buf_take_str(&out);
}

/* ---- the table ----------------------------------------------------------------------------------- */

/* A copy of the table may be from an earlier boot, so it does not say what the machine is. */
static bool has_table(const struct forwarding *f, const struct family *p)
{
	struct nft_found found = { 0 };
	bool written = nft_read_rules(f->c.nfnl, p->six, f->table, &found) == 0 && found.stamped;
	nft_found_fini(&found);
	return written;
}

/* The chain comes after those of the drivers, which count their drops by reason. */
static int apply(const struct forwarding *f, struct family *p, struct mesh_err *err)
{
	if (!p->limited)
		return 0;
	CLEAN_FREE char *rules = rules_text(f, p);
	if (p->rules && streq(rules, p->rules))
		return 0;
	CLEAN_FREE char *table = xasprintf("table %s %s", p->ip, f->table);
	CLEAN_FREE char *text = xasprintf("add %s\ndelete %s\n%s {\ncounter dropped { }\nchain forward {\n"
	                                  " type filter hook forward priority 100; policy accept;\n%s}\n}\n",
	                                  table, table, table, rules);
	int rc = nft_text_stands(f->c.nfnl, text) ? 0 : compile_once(f->c.nfnl, text, err);
	if (!rc)
		str_set(&p->rules, rules);
	return rc;
}

void forwarding_keep(struct forwarding *f, bool ruleset_changed)
{
	struct mesh_err err = { 0 };
	bool failed = false;
	for (int six = 0; six < 2; six++) {
		struct family *p = &f->families[six];
		if (ruleset_changed && !p->limited)
			(void)nft_discard(f->c.nfnl, p->ip, f->table);
		if (ruleset_changed)
			free(TAKE(p->rules));
		failed |= apply(f, p, &err) != 0;
	}
	if (failed && !f->failing)
		log_error("cannot limit forwarding, this machine may route for its neighbours error=%s", err.msg);
	f->failing = failed;
}

void forwarding_observe(struct forwarding *f, const struct kern_links *links, const struct kern_routes *routes)
{
	strs_clear(&f->outer);
	f->guests = false;
	for (size_t i = 0; i < links->len; i++) {
		const struct kern_link *l = &links->data[i];
		if (!streq(l->kind, "bridge"))
			continue;
		if (is_outer(l, links, routes))
			strs_add(&f->outer, l->name);
		else
			f->guests = true;
	}
	forwarding_keep(f, false);
}

/* ---- what the machine was ------------------------------------------------------------------------ */

static bool load(struct family *p)
{
	struct buf b = { 0 };
	int rc = fs_read(p->record, RECORD_MAX, &b, NULL);
	CLEAN_FREE char *text = buf_take_str(&b);
	for (char *rest = text, *link; (link = strsep(&rest, "\n"));)
		if (is_quotable(link))
			strs_add(&p->routing, link);
	return rc == 0;
}

static int limit(const struct forwarding *f, struct family *p, struct mesh_err *err)
{
	struct mesh_err why = { 0 };
	struct buf text = { 0 };
	for (size_t i = 0; i < p->routing.n; i++)
		buf_printf(&text, "%s\n", p->routing.v[i]);
	if (fs_write(p->record, buf_str(&text), text.len, 0600, FS_CACHED, &why))
		log_warn("cannot record that this machine is no router error=%s", why.msg);
	buf_fini(&text);
	if (!p->limited)
		log_info(
			"this machine forwards only for containers, --forwarding all makes it a router table=\"%s %s\"",
			p->ip, f->table);
	p->limited = true;
	free(TAKE(p->rules));
	return apply(f, p, err);
}

static int lift(const struct forwarding *f, struct family *p, struct mesh_err *err)
{
	CLEAN_FREE char *text = xasprintf("add table %s %s\ndelete table %s %s\n", p->ip, f->table, p->ip, f->table);
	(void)unlink(p->record); /* may not be there */
	p->limited = false;
	return compile_once(f->c.nfnl, text, err);
}

static int find_routing(const struct forwarding *f, struct family *p)
{
	struct kern_links links = { 0 };
	int rc = kern_links(f->c.k, &links);
	strs_clear(&p->routing);
	for (size_t i = 0; i < links.len; i++) {
		CLEAN_FREE char *sysctl = link_switch(p, links.data[i].name);
		if (is_quotable(links.data[i].name) && is_on(sysctl))
			strs_add(&p->routing, links.data[i].name);
	}
	vec_fini(&links);
	return rc;
}

int forwarding_enable(struct forwarding *f, bool six, struct mesh_err *err)
{
	struct family *p = &f->families[six];
	if (is_on(p->sysctl))
		return 0;
	int rc = -EINTR;
	for (int i = 0; i < TRIES && rc == -EINTR; i++)
		rc = find_routing(f, p);
	if (rc)
		return mesh_fail(err, rc, "reading the links");
	if (!streq(f->c.mode, "all") && (rc = limit(f, p, err)))
		return rc;
	rc = sysctl_set(p->sysctl, "1");
	return rc ? mesh_fail(err, rc, "sysctl %s", six ? "net.ipv6.conf.all.forwarding" : "net.ipv4.ip_forward") : 0;
}

/* ---- life ---------------------------------------------------------------------------------------- */

static int read_bridges(struct forwarding *f)
{
	struct kern_links links = { 0 };
	struct kern_routes routes = { 0 };
	int rc = kern_links(f->c.k, &links);
	if (!rc)
		rc = kern_routes(f->c.k, &routes);
	if (!rc)
		forwarding_observe(f, &links, &routes);
	vec_fini(&links);
	vec_fini(&routes);
	return rc;
}

static int adopt(struct forwarding *f, struct family *p, struct mesh_err *err)
{
	bool limited = load(p) || has_table(f, p);
	if (streq(f->c.mode, "all"))
		return limited ? lift(f, p, err) : 0;
	if (limited || (streq(f->c.mode, "own") && is_on(p->sysctl)))
		return limit(f, p, err);
	return 0;
}

int forwarding_open(const struct forwarding_config *c, struct forwarding **out, struct mesh_err *err)
{
	struct forwarding *f = *out = XNEW(struct forwarding);
	f->c = *c;
	snprintf(f->table, sizeof(f->table), "%s_fwd", c->mark);
	f->families[0] = (struct family){ false, "ip", "net/ipv4/ip_forward", xasprintf("%s/forwarding4", c->run_dir) };
	f->families[1] =
		(struct family){ true, "ip6", "net/ipv6/conf/all/forwarding", xasprintf("%s/forwarding6", c->run_dir) };
	int rc = -EINTR;
	for (int i = 0; i < TRIES && rc == -EINTR; i++)
		rc = read_bridges(f);
	if (rc)
		return mesh_fail(err, rc, "reading the links");
	for (int six = 0; six < 2 && !rc; six++)
		rc = adopt(f, &f->families[six], err);
	return rc;
}

void forwarding_close(struct forwarding *f)
{
	if (!f)
		return;
	for (int six = 0; six < 2; six++) {
		free(f->families[six].record);
		free(f->families[six].rules);
		strs_clear(&f->families[six].routing);
	}
	strs_clear(&f->outer);
	free(f);
}

/* With the switch, the kernel resets those of all links, and begins to accept ICMP redirects. */
static int turn_off(const struct family *p)
{
	bool redirects = is_on(REDIRECTS);
	int rc = sysctl_set(p->sysctl, "0");
	if (rc)
		return rc;
	for (size_t i = 0; i < p->routing.n; i++) {
		CLEAN_FREE char *sysctl = link_switch(p, p->routing.v[i]);
		(void)sysctl_set(sysctl, "1"); /* the link may be gone */
	}
	return redirects ? 0 : sysctl_set(REDIRECTS, "0");
}

void forwarding_remove(struct forwarding *f)
{
	for (int six = 0; six < 2; six++) {
		struct family *p = &f->families[six];
		struct mesh_err err = { 0 };
		if (!p->limited)
			continue;
		if (f->guests) {
			log_info(
				"forwarding stays on for the bridges of others, limited until a reboot table=\"%s %s\"",
				p->ip, f->table);
			continue;
		}
		int rc = turn_off(p);
		if (!rc)
			rc = lift(f, p, &err);
		if (rc)
			log_warn("cannot turn forwarding off again error=%s", mesh_err_text(&err, rc));
	}
}
