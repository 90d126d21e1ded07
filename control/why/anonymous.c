/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the files that tasks have written into anonymous volumes, if each task of the service gets new ones. */
#include "base/text/path.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"
#include "control/why/inquiry.h"

/* Managers and nodes before this level keep no volume for a service that cannot sleep. */
static bool would_be_kept(const struct inquiry *q, const struct md_task *t)
{
	const struct md_node *n = store_get(q->s, STORE_NODE, t->node.s);
	bool is_upgraded = store_level(q->s) >= STORE_LEVEL_DATA && n && n->description.level >= STORE_LEVEL_DATA;
	return is_upgraded && md_keeps_anonymous(&q->service->spec);
}

/* The key of volume is its path in the task, and the value is its name. */
static bool is_left_behind(const struct inquiry *q, const struct md_task *t, const struct str_pair *volume)
{
	if (md_service_keeps(q->service, volume->value) || would_be_kept(q, t))
		return false;
	return !q->job && !path_is_scratch(volume->key) && !md_labels_replaceable(&q->service->spec.labels);
}

static bool may_leave_files(const struct store *s, const struct md_service *service)
{
	INQUIRY(q, s, NULL, 0, service, NULL);
	TASK_EACH(&q.running, t)
		LIST_EACH(&t->status.anonymous, const struct str_pair, volume)
			if (is_left_behind(&q, t, volume))
				return true;
	return false;
}

void why_keep_anonymous(const struct store *s, struct why_subject *subject)
{
	struct str_list kept = { 0 };
	for (size_t i = 0; i < subject->services.n; i++) {
		const struct md_service *v = store_get(s, STORE_SERVICE, subject->services.v[i]);
		bool asked_for = subject->kind != WHY_SERVICE || streq(subject->id, subject->services.v[i]);
		if (v && asked_for && may_leave_files(s, v))
			strs_add(&kept, v->meta.id);
	}

	strs_clear(&subject->services);
	subject->services = kept;
}

static void advise(const struct inquiry *q, struct finding *f)
{
	const char *keep =
		"give each task a named volume at exactly this path, and fill it by meshctl volume backup and "
		"restore";
	if (md_keeps_anonymous(&q->service->spec))
		keep = "upgrade all managers and this task's node before you change the service";

	/* The label would also let the service start without its named volumes and folders. */
	const char *otherwise =
		q->spec->mounts.n ? "mount a tmpfs there" : "set the label " MD_LABEL_VOLUMES "=" MD_VOLUMES_DISPOSABLE;
	finding_mend(f, "%s. If the files may be lost, %s", keep, otherwise);
}

static void tell(struct inquiry *q, const struct md_task *t, const struct str_pair *volume)
{
	const struct md_mount *above = t->spec.container ? why_mount_of(t, volume->key) : NULL;
	struct finding *f = why_add(
		q, FINDING_WARNING, FOUND_ANONYMOUS_VOLUME,
		"no later task will get the files in %s: after an update or a restart they are missing", volume->key);

	finding_evidence(f, "%s has them in the anonymous volume %s", why_task_name(q, t), volume->value);
	if (above && above->source && *above->source)
		finding_evidence(f, "they are not in %s, which is mounted at %s", above->source, above->target);
	advise(q, f);
}

void why_assess_anonymous(struct inquiry *q)
{
	CLEAN_STRS struct str_list told = { 0 };
	TASK_EACH(&q->running, t)
		LIST_EACH(&t->status.anonymous, const struct str_pair, volume) {
			if (strs_has(&told, volume->key) || !is_left_behind(q, t, volume) ||
			    !strs_has(&why_facts_of(q, t)->written, volume->value))
				continue;

			strs_add(&told, volume->key);
			tell(q, t, volume);
		}
}
