/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of mesh.balance, of ejection and of SCTP. Nodes find the ports at fault (dataplane/parts/outliers). */
#include "base/core/mem.h"
#include "control/features/balance/eject.h"
#include "control/features/balance/leader.h"
#include "control/features/balance/weights.h"
#include "control/manager/admission/admission.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "dataplane/state/listener.h"
#include "control/manager/store/availability.h"

static bool publishes_sctp(const struct md_service_spec *spec)
{
	for (size_t i = 0; spec->endpoint && i < spec->endpoint->ports.n; i++)
		if (spec->endpoint->ports.v[i].protocol == MD_PROTO_SCTP)
			return true;
	return false;
}

static int admit_sctp(const struct md_service_spec *spec, struct mesh_err *err)
{
	struct md_autoscale scale;
	if (!publishes_sctp(spec))
		return 0;
	if (md_autoscale_of(spec, &scale) && !scale.min)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_AUTOSCALE ": SCTP cannot wake a service: keep at least 1 task");
	return 0;
}

static int admit_errors(const struct str_map *l, struct mesh_err *err)
{
	if (!md_avoids_errors(l))
		return 0;
	if (!md_is_proxied(l))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_EJECT_ERRORS
		                 ": only the proxy sees a task's answers: add " MD_LABEL_HTTP_HOST
		                 " or " MD_LABEL_HTTP_INTERNAL);
	if (streq(smap_get(l, MD_LABEL_AFFINITY), "client"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_EJECT_ERRORS ": with " MD_LABEL_AFFINITY
		                 ", clients keep their task: remove one of the two");
	return 0;
}

static int admit_service(const struct admission *, const struct md_service_spec *spec, const struct md_service *,
                         struct mesh_err *err)
{
	const struct str_map *l = &spec->labels;
	int rc = admit_sctp(spec, err);
	if (!rc)
		rc = admit_errors(l, err);
	if (rc || !md_by_load(l))
		return rc;

	if (spec->endpoint && spec->endpoint->mode == MD_ENDPOINT_DNSRR && !md_behind_door(l))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_BALANCE
		                 ": with the endpoint mode dnsrr, callers choose a task themselves: "
		                 "use the mode vip");
	return 0;
}

static void mark(struct disp *d, const struct store_event *ev)
{
	if (!ev || ev->object != STORE_SERVICE || ev->kind != STORE_UPDATED)
		return;
	const struct md_service *was = ev->old, *is = ev->new;
	if (balance_ejects(was) == balance_ejects(is) && md_by_load(&was->spec.labels) == md_by_load(&is->spec.labels))
		return;

	struct store_list tasks = store_tasks_of_service(disp_store(d), is->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		LIST_EACH(&t->attachments, const struct md_attachment, on)
			disp_mark(d, 'e', t->meta.id, on->network.s);
	}
}

static void add_port(const struct md_task *t, uint32_t port, struct dp_port_states *to)
{
	LIST_EACH(to, const struct dp_port_state, p)
		if (p->port == port)
			return;
	if (to->n < DP_PORT_STATES_MAX)
		*LIST_ADD(to) = (struct dp_port_state){ port, dp_port_fault_of(&t->ejected, port) };
}

static bool is_published(const struct md_task *t, uint32_t port)
{
	LIST_EACH(&t->endpoint.ports, const struct md_port, p)
		if (p->target == port)
			return true;
	return false;
}

static void extend_endpoint(const struct store *s, const struct md_task *t, struct dp_endpoint *o)
{
	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	if (svc && md_by_load(&svc->spec.labels))
		o->weight = t->weight ?: WEIGHT_ORDINARY;
	if (!svc || !balance_ejects(svc))
		return;

	LIST_EACH(&t->ejected, const struct dp_port_state, p)
		add_port(t, p->port, &o->ports);
	LIST_EACH(&t->status.faults, const struct dp_port_state, p)
		add_port(t, p->port, &o->ports);
	LIST_EACH(&t->status.listens, const struct md_port, p)
		if (p->protocol != MD_PROTO_UDP && (p->target < READY_CHOSEN_PORTS || is_published(t, p->target)))
			add_port(t, p->target, &o->ports);
}

/* Only an update waits for an ejected task. A service that stays as it is has others that serve. */
static char *unreached(const struct store *, const struct md_service *svc, const struct md_task *t)
{
	const struct dp_port_state *p = task_ejected(t);
	int update = svc->update_status ? svc->update_status->state : MD_UPDATE_NONE;
	if (!p || update == MD_UPDATE_NONE || update == MD_UPDATE_COMPLETED || update == MD_UPDATE_ROLLBACK_COMPLETED)
		return NULL;
	return xasprintf("it %s at port %u", dp_port_fault_text(p->fault), p->port);
}

extern const struct feature_findings balance_findings;
extern const struct node_hooks balance_session;

const struct feature balance_feature = {
	.admit_service = admit_service,
	.size = sizeof(struct balancer),
	.close = balance_close,
	.on_event = balance_on_event,
	.on_loads = balance_on_loads,
	.step = balance_step,
	.reconcile = balance_reconcile,
	.unreached = unreached,
	.mark = mark,
	.extend_endpoint = extend_endpoint,
	.findings = &balance_findings,
	.session = &balance_session,
};
