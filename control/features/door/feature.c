/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of the front door. */
#include <netinet/in.h>

#include "control/features/door/admit.h"
#include "control/features/door/marks.h"
#include "control/features/door/objects.h"
#include "control/features/door/proxies.h"
#include "control/features/door/routes/port.h"
#include "control/manager/orchestrator/tasks.h"
#include "control/model/labels.h"

static bool has_tcp_port(const struct dp_listeners *l, uint32_t port)
{
	for (size_t i = 0; i < l->n; i++)
		if (l->v[i].protocol == IPPROTO_TCP && l->v[i].port == port)
			return true;
	return false;
}

/* A task behind the front door is waited for even if earlier tasks did not have its port. */
static void new_task(struct feature_ctx *c, const struct md_service *svc, const struct listened *earlier,
                     struct md_task *t)
{
	(void)c;
	if (!earlier || !md_behind_door(&svc->spec.labels))
		return;
	uint32_t port = md_http_port(&svc->spec.labels);
	if (port ? has_tcp_port(&earlier->ports, port) : earlier->ports.n > 0)
		return;
	*LIST_ADD(&t->awaited) = (struct md_port){ .protocol = MD_PROTO_TCP, .target = port };
	t->awaited_s = TASK_AWAITED_S;
}

/* The proxies may call a service with rules, because they hold their clients to these. */
static void extend_service(const struct store *s, const struct md_service *svc, const struct md_network *net,
                           const struct md_labels *labels, struct dp_service *o)
{
	(void)s, (void)labels;
	if (net->spec.ingress && md_behind_door(&svc->spec.labels) && (o->policy || md_network_closed(&net->spec)))
		mesh_id_set(LIST_ADD(&o->rules)->service.s, DP_PROXY_SERVICE);
}

static void extend_endpoint(const struct store *s, const struct md_task *t, struct dp_endpoint *o)
{
	const struct md_network *net = store_get(s, STORE_NETWORK, o->network.s);
	if (!net || !net->spec.ingress)
		return;
	/* A task that is on the ingress network for the proxies alone must not meet other tasks there. */
	o->proxy_only = !md_endpoint_has_ingress(&t->endpoint) && !md_task_network(t, o->network.s);
	for (size_t i = 0; i < t->attachments.n; i++) {
		const struct md_network *n = store_get(s, STORE_NETWORK, t->attachments.v[i].network.s);
		o->encrypted |= n && md_network_encrypted(&n->spec);
	}
	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	if (svc && md_behind_door(&svc->spec.labels))
		o->http_port = route_task_port(svc, t);
}

const struct feature door_feature = {
	.admit_service = door_admit,
	.size = sizeof(struct proxies),
	.on_event = proxies_on_event,
	.step = proxies_step,
	.new_task = new_task,
	.kinds = door_kinds,
	.mark = door_mark_objects,
	.extend_service = extend_service,
	.extend_endpoint = extend_endpoint,
};
