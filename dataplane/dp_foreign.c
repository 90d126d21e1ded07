/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Coexistence with others who configure this machine's network: dockerd, firewalls, an operator. Restores what is ours
 * and adds a rule for tasks to the shared table; leaves what is theirs, and dp_machine_get() reports it.
 */
#include <stdio.h>

#include "base/log.h"
#include "dataplane/dp_int.h"
#include "dataplane/forwarding.h"
#include "dataplane/pins.h"
#include "dataplane/netlink/legacy.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nft/foreign.h"

/* Switches IPv6 forwarding on again. Only the tasks' way out needs it. */
static void keep_forwarding6(struct dp *d)
{
	char on[8];
	if (!d->wire.forwards6 || sysctl_get("net/ipv6/conf/all/forwarding", on, sizeof(on)) || strcmp(on, "0") != 0)
		return;
	int rc = wire_forward6(&d->wire);
	log_warn("somebody turned net.ipv6.conf.all.forwarding off, turned on again error=%s",
	         rc ? mesh_code_text(rc) : "");
}

/* Without forwarding no packet gets to a task or out of it. */
void dp_keep_forwarding(struct dp *d)
{
	char on[8];
	keep_forwarding6(d);
	if (sysctl_get("net/ipv4/ip_forward", on, sizeof(on)) || strcmp(on, "0") != 0)
		return;
	int rc = forwarding_enable(d->wire.forwarding, false, NULL);
	d->forwarding_lost++;
	if (rc)
		log_error("somebody turned net.ipv4.ip_forward off, and it cannot be turned on again: published ports "
		          "and "
		          "the tasks' way out are dead error=%s",
		          mesh_code_text(rc));
	else
		log_warn("somebody turned net.ipv4.ip_forward off, turned on again");
}

/* Our own tables: a firewall that starts may flush the whole ruleset. */
static void keep_tables(struct dp *d)
{
	struct nft_found found = { 0 };
	if (!d->nft_stands)
		return;
	bool stands = true;
	if (d->drv->commit)
		stands = d->drv->stands(d);
	else if (nft_read_rules(d->foreign, false, d->name, &found) == 0)
		stands = map_has(&found.rules, "postrouting") && map_has(&found.rules, "forward");
	nft_found_fini(&found);
	if (stands)
		return;
	log_warn("somebody removed our nftables rules, made again");
	d->nft_stands = false;
	d->dirty = true;
}

static void keep_shared_rule(struct dp *d, bool six)
{
	struct mesh_err err = { 0 };
	struct foreign f = { .six = six, .tag = nft_tag(d->nft) };
	int rc = foreign_read(d->foreign, &f);
	if (rc || !f.closed || f.rule)
		return;
	rc = nft_add_shared_rule(d->nft, six, &err);
	if (rc)
		log_warn("the chain FORWARD drops what no rule lets through, and ours cannot be added: tasks have no "
		         "way out "
		         "error=%s",
		         mesh_err_text(&err, rc));
	else
		log_info("the chain FORWARD drops what no rule lets through, added one for tasks protocol=%s",
		         six ? "IPv6" : "IPv4");
}

void dp_check_ruleset(struct dp *d)
{
	uint32_t now;
	if (foreign_generation(d->foreign, &now))
		return;
	forwarding_keep(d->wire.forwarding, now != d->ruleset);
	if (now == d->ruleset)
		return;
	keep_tables(d);
	d->dirty |= !task_net_stands(d);
	keep_shared_rule(d, false);
	keep_shared_rule(d, true);
	/* After a change of our own the ruleset is looked at once more. */
	d->ruleset = now;
}

static void remove_shared_rule(struct dp *d, bool six)
{
	struct mesh_err err = { 0 };
	struct foreign f = { .six = six, .tag = nft_tag(d->nft) };
	int rc = foreign_read(d->foreign, &f);
	if (!rc && f.rule)
		rc = nft_del_shared_rule(d->nft, six, f.rule, &err);
	if (rc)
		log_warn("cannot take our rule out of the chain FORWARD error=%s", mesh_err_text(&err, rc));
}

void dp_remove_shared_rule(struct dp *d)
{
	remove_shared_rule(d, false);
	remove_shared_rule(d, true);
}

/* ---- status -------------------------------------------------------------------------------------- */

void dp_machine_get(const struct dp *d, struct dp_machine *out)
{
	char text[64];
	unsigned low = 32768, high = 60999;
	struct port_set reserved = { 0 };
	CLEAN_FREE char *all = xcalloc(1, PORT_SET_TEXT_MAX);
	*out = (struct dp_machine){ .mtu = d->underlay_mtu, .forwarding_lost = d->forwarding_lost };
	CLEAN_FREE char *pins = xasprintf("%s/bpf", d->run_dir);
	out->pins_end = d->drv && d->drv->pins && !pins_last(pins);
	out->subnet_taken = d->subnet_taken;
	out->leaves[0] = d->leaves[0];
	out->leaves[1] = d->leaves[1];
	out->legacy_drops = legacy_drops(DP_FORWARD_MARK);
	out->forwarding = sysctl_get("net/ipv4/ip_forward", text, sizeof(text)) || strcmp(text, "0") != 0;
	if (sysctl_get("net/ipv4/ip_local_port_range", text, sizeof(text)) == 0)
		(void)!sscanf(text, "%u %u", &low, &high); /* the kernel's defaults stay */
	if (sysctl_get("net/ipv4/ip_local_reserved_ports", all, PORT_SET_TEXT_MAX) || port_set_parse(all, &reserved))
		return;
	for (unsigned p = low; p <= high && p < 65536; p++) {
		out->ports++;
		out->ports_reserved += port_set_has(&reserved, p);
	}
}
