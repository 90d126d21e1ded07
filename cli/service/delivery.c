/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/delivery.h"

#include "cli/core/api.h"

int delivery_fetch(struct cli *c, bool *delivered)
{
	JSON_CLEAN answer = NULL;
	int rc = api_get(c, &answer, NULL, "/_mesh/delivery");

	*delivered = jb(answer, "Delivered");
	return rc;
}
