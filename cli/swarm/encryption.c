/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/swarm/encryption.h"

#include <stdio.h>

#include "cli/core/api.h"
#include "cli/core/units.h"

const char *encryption_asked(const struct cli *c)
{
	if (!flag_given(c, "encrypt"))
		return NULL;

	const char *text = flag_str(c, "encrypt");
	if (parse_bool(text) < 0)
		return text;
	return parse_bool(text) ? "always" : "auto";
}

void encryption_warn_if_kept(struct cli *c)
{
	JSON_CLEAN swarm = NULL;
	if (!api_get(c, &swarm, NULL, "/swarm") && streq(js(swarm, "Spec.EncryptionConfig.Mode"), encryption_asked(c)))
		return;

	fprintf(stderr,
	        "WARNING: the cluster keeps its setting for encryption. To change it: meshctl swarm update "
	        "--encrypt=%s\n",
	        encryption_asked(c));
}
