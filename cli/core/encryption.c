/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/encryption.h"

#define TRIES 20 /* The leader of a new cluster changes its version too. */

int swarm_set_encryption(struct cli *c, const char *mode, struct mesh_err *err)
{
	for (int tries = 1;; tries++) {
		JSON_CLEAN swarm = NULL;
		int rc = api_get(c, &swarm, err, "/swarm");
		if (rc)
			return rc;

		jset(swarm, "Spec.EncryptionConfig.Mode", json_string(mode));
		rc = api_post(c, jo(swarm, "Spec"), NULL, err, "/swarm/update?version=%lld",
		              (long long)ji(swarm, "Version.Index"));
		if (!rc || tries == TRIES || err->cause != CAUSE_OUT_OF_SEQUENCE)
			return rc;
	}
}
