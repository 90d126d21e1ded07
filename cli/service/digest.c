/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/digest.h"

#include "cli/core/api.h"

void digest_confirm(struct cli *c, const char *image, const char *headers)
{
	CLEAN_FREE char *name = url_dup(image);
	CLEAN_FREE char *path = xasprintf("/distribution/%s/json?for-key=1", name);
	struct http_request req = { .method = "GET", .path = path, .headers = headers };
	struct mesh_err ignored = { 0 };

	(void)api_call(c, &req, nullptr, &ignored); /* Admission decides. */
}
