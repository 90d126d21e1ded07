/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/task_image.h"

#include <stdio.h>

#include "base/os/log.h"
#include "control/agent/task/actions.h"
#include "control/agent/task/table.h"
#include "control/model/labels/labels.h"

#define RESUMED_MAX 4096
#define KEY_MAX 128

/* ---- restarts and wakes ---- */

/* Tasks with the same key have the same spec and slot, and belong to the same run of a job. */
static const char *key_of(const struct md_task *t, char out[KEY_MAX])
{
	snprintf(out, KEY_MAX, "%s %llu %llu %llu", t->service.s, (unsigned long long)t->slot,
	         (unsigned long long)t->spec_version.index,
	         (unsigned long long)(t->job_iteration ? t->job_iteration->index : 0));
	return out;
}

static bool may_sleep(const struct md_task *t)
{
	struct md_labels p = { 0 };
	bool yes = !md_labels_parse(&t->service_labels, &p, NULL) && p.autoscale.max && !p.autoscale.min;
	md_labels_fini(&p);
	return yes;
}

void task_image_remember(const struct atask *t)
{
	const struct md_task *task = &t->rec.task;
	struct map *resumed = &t->a->resumed;
	char key[KEY_MAX];
	if (!t->rec.image_id || md_task_standalone(task) || (task->status.state != MD_TASK_FAILED && !may_sleep(task)))
		return;
	(void)map_del(resumed, key_of(task, key)); /* it becomes the newest */
	(void)map_put(resumed, key, NULL);
	if (resumed->count > RESUMED_MAX)
		MAP_FOREACH(resumed, e) {
			(void)map_del(resumed, e->key);
			break;
		}
}

/* Has an earlier task with the key of t got its image on this node? */
static bool resumes(const struct atask *t)
{
	char key[KEY_MAX], other[KEY_MAX];
	if (map_has(&t->a->resumed, key_of(&t->rec.task, key)))
		return true;
	MAP_FOREACH(&t->a->tasks, e) {
		const struct atask *o = e->value;
		if (o != t && o->rec.image_id && o->rec.task.slot == t->rec.task.slot &&
		    streq(key_of(&o->rec.task, other), key))
			return true;
	}
	return false;
}

/* ---- the image ---- */

static void use_image(struct atask *t, const struct image *im)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	struct md_health h;
	str_set(&t->rec.image_id, im->id);
	t->sm.has_health = t->rec.health = oci_health(c->health, im->config.health, &h);
	atask_event(t, &(struct tk_event){ .kind = TK_IMAGE_OK });
}

/* Ends a pull or a refresh. im NULL: it has failed. */
static void work_end(struct atask *t, int code, const struct image *im, const struct mesh_err *err)
{
	if (im)
		use_image(t, im);
	else
		atask_event(t, &(struct tk_event){ .kind = TK_IMAGE_FAILED,
		                                   .code = code,
		                                   .cause = err ? err->cause : CAUSE_NONE,
		                                   .text = mesh_err_text(err, code) });
	t->works--;
	atask_maybe_gone(t);
}

static void on_refreshed(void *arg, int code, const struct image *im, const struct mesh_err *err)
{
	struct atask *t = arg;
	const char *ref = t->rec.task.spec.container->image;
	if (code && !t->a->closing && (im = images_find(t->a->images, ref)))
		log_warn("the registry gave no image, the task takes this node's copy task=%s image=%s reason=\"%s\"",
		         t->rec.task.meta.id, ref, mesh_err_text(err, code));
	work_end(t, code, im, err);
}

/* im is this node's image of the task's name. */
static void use_or_refresh(struct atask *t, const struct image *im)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	if (md_task_standalone(&t->rec.task) || !image_tag_may_move(im, c->image)) {
		use_image(t, im);
	} else if (resumes(t)) {
		/* The answer serves the next start: a task that keeps crashing gets a mended image. */
		images_refresh(t->a->images, c->image, c->pull_auth, NULL, NULL);
		use_image(t, im);
	} else {
		t->works++;
		images_refresh(t->a->images, c->image, c->pull_auth, on_refreshed, t);
	}
}

static void on_pulled(void *arg, int code, const struct image *im, const struct mesh_err *err)
{
	struct atask *t = arg;
	if (code || !im || !im->from_node) {
		work_end(t, code, code ? NULL : im, err);
		return;
	}
	use_or_refresh(t, im); /* the other node's copy may be an old one */
	t->works--;
	atask_maybe_gone(t);
}

void task_image_get(struct atask *t)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	if (!c || !c->image || !*c->image) {
		atask_event(t, &(struct tk_event){ .kind = TK_IMAGE_FAILED, .text = "the task has no container spec" });
		return;
	}
	const struct image *im = images_find(t->a->images, c->image);
	if (im) {
		use_or_refresh(t, im);
		return;
	}
	t->works++;
	images_pull(t->a->images, c->image, NULL, c->pull_auth, false, NULL, on_pulled, t);
}
