/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Wakes a service for clients that the data plane does not see. */
#include "control/api/common/handler.h"
#include "control/model/objects/service.h"

static void api_mesh_service_wake(struct req *r)
{
	const struct md_service *s = need_object(r, STORE_SERVICE);
	if (!s)
		return;
	if (r->api->ops->wake)
		r->api->ops->wake(r->api->arg, s->meta.id);
	req_reply_empty(r, 204);
}

const struct route autoscale_routes[] = {
	{ "POST", "/_mesh/services/{}/wake", api_mesh_service_wake, R_MANAGER },
	{ 0 },
};
