/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/listeners/stopping.h"

#include "base/os/log.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/node/node.h"

/* The rules name the task's addresses, because other tasks of its pod go on. @nh is the code of ICMP. */
static void put_table(struct buf *b, const char *mark, const struct dp_task *t, bool six)
{
	const char *family = six ? "ip6" : "ip";
	char ip[IP_ADDR_TEXT_MAX];

	if (t->shared)
		buf_printf(b, "add table %s %s_stop\ndelete table %s %s_stop\n", family, mark, family, mark);
	buf_printf(b, "table %s %s_stop {\nchain out {\n type filter hook output priority 0; policy accept;\n", family,
	           mark);
	LIST_EACH(&t->nets, const struct dp_tnet, n) {
		const struct ip_addr *own = six ? &n->wire.ip6 : &n->wire.ip;
		if (!ip_addr_is_none(own))
			buf_printf(b, " %s saddr %s %s drop\n", family, ip_addr_format(own, ip),
			           six ? "icmpv6 type 1 @nh,328,8 4" : "icmp type 3 @nh,168,8 3");
	}
	buf_puts(b, "}\n}\n");
}

static int run_in(pid_t pid, const char *text, struct mesh_err *err)
{
	struct compiler compiler = { 0 };
	struct nfnl *l = NULL;
	CLEAN_CLOSE int ns = netns_open(pid, err);
	int home = ns < 0 ? ns : netns_enter(ns, err);
	if (home < 0)
		return home;

	int rc = nfnl_open(&l, err);
	netns_leave(home);
	if (rc)
		return rc;

	rc = compile_run(&compiler, l, text, err);
	compiler_fini(&compiler);
	nfnl_close(l);
	return rc;
}

void stopping_refuse_nothing(const struct node *node, const struct dp_task *t)
{
	struct mesh_err err = { 0 };
	struct buf text = { 0 };
	bool six = false;
	if (sd_inuse(t->pid).udp <= 1) /* one is the resolver's */
		return;

	LIST_EACH(&t->nets, const struct dp_tnet, n)
		six |= !ip_addr_is_none(&n->wire.ip6);
	put_table(&text, node->mark, t, false);
	if (six)
		put_table(&text, node->mark, t, true);
	int rc = run_in(t->pid, buf_str(&text), &err);
	if (rc)
		log_info("a task that stops may refuse datagrams task=%s reason=\"%s\"", t->id.s,
		         mesh_err_text(&err, rc));
	buf_fini(&text);
}
