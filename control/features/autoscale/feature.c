/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of autoscaling and of sleep. */
#include "control/api/http/http.h"
#include "control/features/autoscale/autoscaler.h"
#include "control/features/autoscale/resting.h"
#include "control/features/autoscale/scale.h"
#include "control/manager/admission/admission.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/model/labels/labels.h"

static int check_autoscale(const struct md_service_spec *spec, const struct md_autoscale *a, struct mesh_err *err)
{
	static const char *const modes[] = { "replicated", "global", "a job", "a job" };
	enum md_service_mode mode = md_service_mode_of(spec);
	const struct md_resource_requirements *r = spec->task.resources;
	if (!a->max)
		return 0;
	if (mode != MD_MODE_REPLICATED)
		return mesh_fail(err, MESH_E_INVALID, "label %s: only for replicated services, this one is %s",
		                 MD_LABEL_AUTOSCALE, modes[mode]);
	if (a->cpu > 100 && r && r->limits && r->limits->nano_cpus)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label mesh.autoscale.cpu: %u%% of the task's limit is never reached", a->cpu);
	for (size_t i = 0; !a->min && spec->endpoint && i < spec->endpoint->ports.n; i++)
		if (spec->endpoint->ports.v[i].mode == MD_PUBLISH_HOST)
			return mesh_fail(err, MESH_E_INVALID,
			                 "label %s: port %u is published in host mode, whose packets cannot wake a "
			                 "service: publish it in ingress mode, or keep at least 1 task",
			                 MD_LABEL_AUTOSCALE, spec->endpoint->ports.v[i].published);
	return 0;
}

static bool hides_from_traefik(const struct md_service_spec *spec)
{
	struct md_autoscale a;
	const struct str_map *l = &spec->labels;
	return md_autoscale_of(spec, &a) && !a.min && streq(smap_get(l, "traefik.enable"), "true") &&
	       !smap_get(l, "traefik.swarm.lbswarm") && !smap_get(l, "traefik.docker.lbswarm");
}

static void check_traefik(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old)
{
	if (hides_from_traefik(spec) && !(old && hides_from_traefik(&old->spec)))
		strs_add(a->warnings, "Traefik has no route to the service while it sleeps, so no request wakes it. "
		                      "Add the label traefik.swarm.lbswarm=true");
}

static int admit_service(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                         struct mesh_err *err)
{
	struct md_labels labels;
	int rc = md_labels_parse(&spec->labels, &labels, err);
	if (!rc)
		rc = check_autoscale(spec, &labels.autoscale, err);
	md_labels_fini(&labels);
	if (!rc)
		check_traefik(a, spec, old);
	return rc;
}

static void before_update(const struct admission *a, enum spec_origin origin, struct md_service *svc,
                          struct md_service_spec *spec)
{
	if (origin == SPEC_DEPLOYED)
		scale_by_file(svc, spec, store_tx_now(a->tx), a->warnings);
	else
		scale_by_hand(svc, spec, a->by_update, store_tx_now(a->tx), a->warnings);
}

/* Does the request start an update, or resume a paused one by deploying the file again? */
static bool starts_update(const struct md_service *old, const struct md_service *sv, bool from_file)
{
	bool paused = old->update_status && old->update_status->state == MD_UPDATE_PAUSED;
	struct md_service_spec like = sv->spec;
	struct md_container_spec c = *like.task.container;
	/* New registry credentials replace no task. */
	c.pull_auth = old->spec.task.container ? old->spec.task.container->pull_auth : NULL;
	like.task.container = &c;
	return !md_template_equal(&old->spec, &like) || (paused && from_file);
}

static void admitted(const struct admission *a, enum spec_origin origin, struct md_service *svc,
                     const struct md_service *old)
{
	if (origin != SPEC_ROLLED_BACK)
		scale_follow(svc, store_tx_now(a->tx));
	if (!old || !scale_asleep(svc))
		return;
	if (origin == SPEC_ROLLED_BACK || (scale_asleep(old) && starts_update(old, svc, origin == SPEC_DEPLOYED)))
		scale_try_update(svc, store_tx_now(a->tx));
}

static bool has_trait(const struct md_service *svc, enum service_trait trait)
{
	return trait == SERVICE_SLEEPS && scale_wake(svc);
}

static void mark(struct disp *d, const struct store_event *ev)
{
	if (ev && ev->object == STORE_SERVICE && ev->kind == STORE_UPDATED &&
	    scale_wake(ev->old) != scale_wake(ev->new))
		disp_mark_naming(d);
}

static void extend_service(const struct store *s, const struct md_service *svc, const struct md_network *,
                           const struct md_labels *labels, struct dp_service *o)
{
	if (!labels)
		return;
	o->wake = scale_wake(svc);
	o->measured = (labels->autoscale.max ? DP_MEASURE_LOAD : 0u) |
	              (labels->autoscale.latency ? DP_MEASURE_CONNECT : 0u) | (o->wake ? DP_MEASURE_QUIET : 0u);
	/* If it cannot sleep itself, its clients wake the services of its split in the way of the first one that can. */
	for (size_t i = 0; i < o->split.n && !o->wake; i++)
		if (o->split.v[i].weight)
			o->wake = scale_wake(store_get(s, STORE_SERVICE, o->split.v[i].service.s));
}

extern const struct route autoscale_routes[];
extern const struct node_hooks autoscale_session;

const struct feature autoscale_feature = {
	.admit_service = admit_service,
	.before_update = before_update,
	.admitted = admitted,
	.size = sizeof(struct autoscaler),
	.close = autoscaler_close,
	.on_event = autoscaler_on_event,
	.on_loads = autoscaler_report,
	.retry = autoscaler_retry,
	.step = autoscaler_step,
	.reconcile = resting_choose,
	.new_task = autoscaler_new_task,
	.service_is = has_trait,
	.mark = mark,
	.extend_service = extend_service,
	.routes = autoscale_routes,
	.session = &autoscale_session,
	.on_called = autoscaler_wake,
};
