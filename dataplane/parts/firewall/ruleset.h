/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   an outline of the rules that others have made on this machine, in nftables and iptables-legacy, and what
 *         follows from it for published ports (docs/internals/filtering.md). Pure.
 * Shared: the tables "filter" of iptables, in which dockerd, ufw and fail2ban have their rules. Their chain FORWARD may
 *         end with a default that refuses everything. dockerd's ports are exempt from that, and so are ours.
 * Owner:  a struct fw_tables owns all that it points to.
 */
#pragma once

#include <net/if.h>

#include "base/core/map.h"
#include "dataplane/netlink/nfnl.h"

#define FW_USER_CHAIN "DOCKER-USER"
#define FW_TAG ": tasks of meshd" /* follows the mark in the comment of our rule for DP_FORWARD_MARK */

enum fw_action { FW_NOTHING, FW_ACCEPT, FW_LOG, FW_REFUSE, FW_JUMP };
struct fw_rule {
	enum fw_action action;  /* FW_REFUSE also stands for what is not understood */
	bool conditional;       /* it has other matches than out */
	char out[IFNAMSIZ + 1]; /* the device that a packet must leave by, "eth+" for a prefix; "": any */
	char *chain;            /* of FW_JUMP */
	bool tagged;            /* its comment ends with FW_TAG */
	uint64_t at;            /* nftables: its handle; legacy: its offset */
};
struct fw_chain {
	bool base;   /* at any hook */
	bool hooked; /* at a hook that forwarded packets pass before POSTROUTING */
	bool drops;  /* its policy */
	struct VEC(struct fw_rule) rules;
};
struct fw_table {
	char *name;
	unsigned protocols; /* enum fw_protocols */
	bool legacy;
	struct map chains; /* name -> struct fw_chain */
};
struct fw_tables VEC(struct fw_table *);
void fw_tables_fini(struct fw_tables *all);
struct fw_table *fw_table_add(struct fw_tables *all, const char *name, unsigned protocols);
/* Makes the chain if the table has none of that name. */
struct fw_chain *fw_chain_of(struct fw_table *t, const char *name);

/* What a target of iptables does, other than a verdict or a jump. */
enum fw_action fw_target_action(const char *target);
bool fw_is_tag(const char *comment);
/* Has a rule of the table this device as its out? */
bool fw_names(const struct fw_table *t, const char *out);
/* Is it a table of the daemon whose names begin with mark? */
bool fw_is_own_table(const char *name, const char *mark);
/* Could a rule of the table refuse or log a client's packet on its way to a device whose name begins with mark? */
bool fw_concerns(const struct fw_table *t, const char *mark);
/* Returns the name of a chain that does anything at any hook; NULL: the table has none. */
const char *fw_active_chain(const struct fw_table *t);

/* Our rules in a shared table. They are known by the device that they name, or by their comment. */
struct fw_wanted {
	const char *mark;
	const char *device;
	bool accept; /* "-o DEVICE -j ACCEPT" before the default, if that refuses */
	bool jump;   /* "-o MARK+ -j DOCKER-USER" first, if that chain has rules and nobody jumps to it */
	bool tasks;  /* "-m mark --mark DP_FORWARD_MARK -j ACCEPT" before the default, if that refuses */
};
enum fw_step_kind { FW_DONE, FW_ADD, FW_DELETE };
struct fw_step {
	enum fw_step_kind kind;
	struct fw_rule rule; /* FW_ADD: to go before the rule .at, or last; its chain is a constant */
	bool last;
};
/* The next change of the chain FORWARD; additions come before deletions. */
struct fw_step fw_step_plan(const struct fw_table *t, const struct fw_wanted *w);
