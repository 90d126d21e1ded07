/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/network/encryption.h"

constexpr unsigned LEVEL_WITH_PAIRS = 24;

enum dp_encrypt md_encrypt_setting(const struct md_cluster *c)
{
	if (!c || c->level < LEVEL_WITH_PAIRS)
		return DP_ENCRYPT_UNKNOWN;
	if (c->spec.encryption.mode)
		return c->spec.encryption.mode;
	return c->spec.encryption.networks ? DP_ENCRYPT_ALWAYS : DP_ENCRYPT_AUTO;
}

uint32_t md_encrypt_turn(const struct md_cluster *c)
{
	return md_encrypt_setting(c) ? c->encrypt_changes + 1 : 0;
}

struct pair_end md_pair_end(const struct md_node *n)
{
	return pair_end_of(md_node_data_path(n), &n->description.host_addrs);
}

bool md_pair_needs_encryption(const struct md_cluster *c, const struct md_node *a, const struct md_node *b)
{
	return pair_needs_encryption(md_encrypt_setting(c), md_pair_end(a), md_pair_end(b));
}
