/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/nodes/replace.h"

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"

int64_t md_replace_after(const struct str_map *labels)
{
	const char *text = smap_get(labels, MD_LABEL_REPLACE_AFTER);
	int64_t ns;
	if (streq(text, "never"))
		return MD_REPLACE_NEVER;
	return text && !duration_parse(text, &ns, NULL) && ns > 0 ? ns : 0;
}

/* The files of a service with shared volumes outlast its tasks, although they bind none. */
static bool may_keep_data(const struct md_mount *m, const struct str_map *labels)
{
	const char *volumes = smap_get(labels, MD_LABEL_VOLUMES);
	if (m->read_only || m->type == MD_MOUNT_TMPFS)
		return false;
	if (m->type == MD_MOUNT_BIND && !streq(volumes, MD_VOLUMES_SHARED))
		return md_bind_keeps_data(m, labels);
	return m->type != MD_MOUNT_VOLUME || !streq(volumes, MD_VOLUMES_DISPOSABLE);
}

bool md_keeps_data(const struct md_service_spec *s)
{
	const struct md_container_spec *c = s->task.container;
	for (size_t i = 0; c && i < c->mounts.n; i++)
		if (may_keep_data(&c->mounts.v[i], &s->labels))
			return true;
	return false;
}

/* A service that may be scaled out at any moment is made for several tasks. */
static bool is_single(const struct md_service *s)
{
	if (md_service_mode_of(&s->spec) != MD_MODE_REPLICATED || md_service_replicas(&s->spec) > 1)
		return false;

	struct md_labels l;
	bool scales_out = !md_labels_parse(&s->spec.labels, &l, NULL) && l.autoscale.max > 1;
	md_labels_fini(&l);
	return !scales_out;
}

bool md_runs_once(const struct md_service *s)
{
	return md_service_mode_of(&s->spec) >= MD_MODE_REPLICATED_JOB || md_is_stateful(&s->spec.labels) ||
	       is_single(s) || md_service_one_writer(s);
}

#define STAYS                                                                                                          \
	"its machine answers, so the task may still run and is not replaced; start meshd there, or give the task up: "

/* A drain does not free a member's address. */
static char *reason_to_stay(const struct md_service *s, const struct md_node *n, const char *ref)
{
	if (!md_is_stateful(&s->spec.labels))
		return xasprintf(STAYS "meshctl node update --availability drain %s", ref);
	if (n->spec.role == MD_ROLE_MANAGER)
		return xasprintf(STAYS "switch the machine off; meshctl node demote %s; meshctl node rm --force %s",
		                 ref, ref);
	return xasprintf(STAYS "switch the machine off; meshctl node rm --force %s", ref);
}

/* The reason and the way out, after the node's name and state. */
static char *reason(const struct md_service *s, const struct md_task *t, const struct md_node *n, const char *ref)
{
	const struct md_restart_policy *p = t->spec.restart;
	const char *label = smap_get(&s->spec.labels, MD_LABEL_REPLACE_AFTER);
	bool down = n->status.state == MD_NODE_DOWN, none = p && p->condition == MD_RESTART_NONE;
	bool stays = md_runs_once(s) || md_service_bound(s) || (down && !label);
	if (md_node_answers(n) && stays && !none)
		return reason_to_stay(s, n, ref);
	if (!t->slot && !label)
		return xstrdup("the task may still run");
	if (!t->slot)
		return xasprintf("the task may still run, and is kept (" MD_LABEL_REPLACE_AFTER "=%s)", label);
	if (none || (down && !label && !md_pod_name(&s->spec.labels)))
		return xasprintf(
			"the task may still run, and its restart policy allows no other; if the node is gone for "
			"good: meshctl node rm %s",
			ref);
	if (streq(label, "never"))
		return xasprintf("the task waits for it (" MD_LABEL_REPLACE_AFTER
		                 "=never); to replace it: meshctl node update --availability drain %s",
		                 ref);
	if (label)
		return xasprintf("the task is replaced after %s of silence (" MD_LABEL_REPLACE_AFTER ")", label);
	if (down)
		return xstrdup("the task waits for it, by its restart policy or with its pod");
	return xstrdup("the task is replaced when the node is down");
}

char *md_replace_why(const struct md_service *s, const struct md_task *t, const struct md_node *n, const char *ref)
{
	const char *host = md_node_name(n);
	if (n->status.cause == CAUSE_TOO_OLD && n->status.state != MD_NODE_DOWN)
		return xasprintf("node %s is refused for its version: the task stays until that node is upgraded; to "
		                 "replace it: "
		                 "meshctl node update --availability drain %s",
		                 host, ref);
	if (n->description.leaving)
		return xasprintf("node %s has shut down: the task has stopped with it", host);
	CLEAN_FREE char *rest = reason(s, t, n, ref);
	if (n->status.state == MD_NODE_DOWN)
		return xasprintf("node %s is down: %s", host, rest);
	return xasprintf("node %s is disconnected (%s): %s", host, n->status.message ? n->status.message : "", rest);
}
