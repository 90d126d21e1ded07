/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/encryption.h"

#include "control/model/network/encryption.h"

/* Below level 24, swarm init --encrypt has set networks, which marks every new network. Those marks stay. */
void migrate_encryption(struct md_cluster *c)
{
	struct md_encryption_config *config = &c->spec.encryption;
	if (c->level < MD_LEVEL_WITH_PAIRS || config->mode)
		return;

	config->mode = config->networks ? DP_ENCRYPT_ALWAYS : DP_ENCRYPT_AUTO;
	config->networks = false;
}
