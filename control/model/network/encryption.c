/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/network/encryption.h"

enum dp_encrypt md_encrypt_setting(const struct md_cluster *c)
{
	if (!c || c->level < MD_LEVEL_WITH_PAIRS)
		return DP_ENCRYPT_UNKNOWN;
	return c->spec.encryption.mode ?: DP_ENCRYPT_AUTO;
}

int md_encrypt_resolve(struct md_encryption_config *want, const struct md_cluster *now, struct mesh_err *err)
{
	enum dp_encrypt present = md_encrypt_setting(now);
	if (now && !present && want->mode)
		return mesh_fail(
			err, MESH_E_VERSION,
			"the encryption between nodes cannot change while a manager runs meshd 0.5.0. Upgrade or start "
			"all managers first: 'meshctl node ls' shows their versions");
	if (now && !present) {
		want->networks |= now->spec.encryption.networks;
		return 0;
	}

	/* A client that sets Networks may send back the mode that it has read. */
	bool names_other = want->mode && want->mode != present && want->mode != DP_ENCRYPT_ALWAYS;
	if (want->networks && names_other)
		return mesh_fail(err, MESH_E_INVALID,
		                 "EncryptionConfig: Networks means the Mode always, so leave it out for the Mode %s",
		                 dp_encrypt_names.names[want->mode]);

	if (want->networks)
		want->mode = DP_ENCRYPT_ALWAYS;
	else if (!want->mode)
		want->mode = present ?: DP_ENCRYPT_AUTO;
	want->networks = false;
	return 0;
}

uint32_t md_encrypt_turn(const struct md_cluster *c)
{
	return md_encrypt_setting(c) ? c->encrypt_changes + 1 : 0;
}

bool md_encrypt_knows_pairs(const struct md_node_description *d)
{
	return d->level >= MD_LEVEL_WITH_PAIRS;
}

struct pair_end md_pair_end(const struct md_node *n)
{
	return pair_end_of(md_node_data_path(n), &n->description.host_addrs);
}

bool md_pair_needs_encryption(const struct md_cluster *c, const struct md_node *a, const struct md_node *b)
{
	return pair_needs_encryption(md_encrypt_setting(c), md_pair_end(a), md_pair_end(b));
}
