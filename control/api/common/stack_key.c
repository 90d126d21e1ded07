/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/common/stack_key.h"

#include "control/agent/agent.h"
#include "control/api/access/stack_routes.h"
#include "control/api/common/handler.h"
#include "control/image/images.h"
#include "control/manager/admission/stack_owner.h"
#include "control/manager/store/kept_tasks.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

#define IMAGE_ID_DIGITS 64
#define CONFIRMED_MAX 5000 /* A release has at most so many steps. */

static const struct store *store_of(const struct req *r)
{
	const struct store *s = r->api->ops->store(r->api->arg);
	return s && store_cluster(s) ? s : NULL;
}

static enum stack_access access_of(const struct req *r)
{
	return stack_access_of(r->route->method, r->route->pattern);
}

static bool is_image_id(const char *image)
{
	if (!starts_with(image, "sha256:"))
		return false;

	const char *digits = image + strlen("sha256:");
	return strspn(digits, "0123456789abcdef") == IMAGE_ID_DIGITS && !digits[IMAGE_ID_DIGITS];
}

static const struct image *find_image(struct api *api, const char *id)
{
	struct agent *agent = api_agent(api);
	return agent ? images_find(agent_images(agent), id) : NULL;
}

static bool was_confirmed(const struct api *api, const char *image)
{
	const char *digest = strchr(image, '@');
	for (size_t i = 0; digest && i < api->confirmed.n; i++)
		if (streq(strchr(api->confirmed.v[i], '@'), digest) &&
		    stack_same_repository(api->confirmed.v[i], image))
			return true;
	return false;
}

void stack_key_confirm_digest(struct api *api, const char *name, const char *digest)
{
	struct str_list *all = &api->confirmed;
	CLEAN_FREE char *image = xasprintf("%.*s@%s", (int)strcspn(name, "@"), name, digest);
	if (api->closing || was_confirmed(api, image))
		return;

	if (all->n == CONFIRMED_MAX) {
		free(all->v[0]);
		all->n--;
		memmove(all->v, all->v + 1, all->n * sizeof(*all->v));
	}
	strs_add(all, image);
}

static enum stack_pin find_pin(void *api, const char *image)
{
	const char *at = strchr(image, '@');
	const struct image *i = at && is_image_id(at + 1) ? find_image(api, at + 1) : NULL;
	/* No image here has this id, so one that the whole name finds was pulled from that repository. */
	if (!i)
		return was_confirmed(api, image) || find_image(api, image) ? STACK_PIN_CONFIRMED : STACK_PIN_UNKNOWN;

	for (size_t k = 0; k < i->tags.n; k++)
		if (stack_same_repository(i->tags.v[k], image))
			return STACK_PIN_NAMED;
	return i->spare_of && stack_same_repository(i->spare_of, image) ? STACK_PIN_NAMED : STACK_PIN_FOREIGN;
}

bool stack_key_needs_confirmation(const struct req *r, const char *image)
{
	const struct store *s = r->stack ? store_of(r) : NULL;
	return s && !stack_may_pin(s, r->stack, NULL, image, find_pin(r->api, image));
}

/* A key may ask the registry about a digest that is not confirmed yet. */
static bool may_ask_about(const struct req *r, const struct store *s, const char *name)
{
	enum stack_pin pin = find_pin(r->api, name);
	return stack_may_pin(s, r->stack, NULL, name, pin == STACK_PIN_UNKNOWN ? STACK_PIN_CONFIRMED : pin);
}

static bool has_image(const struct req *r, const struct store *s, const char *name)
{
	if (!is_image_id(name))
		return stack_has_repository(s, r->stack, name) && may_ask_about(r, s, name);

	const struct image *i = find_image(r->api, name);
	for (size_t k = 0; i && k < i->tags.n; k++)
		if (stack_has_repository(s, r->stack, i->tags.v[k]))
			return true;
	return stack_has_digest(s, r->stack, name);
}

static int check_path(const struct req *r, struct mesh_err *err)
{
	const struct store *s = store_of(r);
	const char *name = r->arg[0];
	if (!s)
		return api_not_manager(r->api, err);

	enum stack_access access = access_of(r);
	if (access == STACK_NAMED && !streq(name, r->stack))
		return mesh_fail(err, MESH_E_FORBIDDEN, "this key is for stack %s, and not for %.80s", r->stack, name);
	if (access == STACK_IMAGE && !has_image(r, s, name))
		return mesh_fail(err, MESH_E_FORBIDDEN, "image %.200s is in no repository of stack %s", name, r->stack);
	return 0;
}

bool stack_key_refuse_path(struct req *r)
{
	struct mesh_err err = { 0 };
	int rc = r->stack ? check_path(r, &err) : 0;
	if (rc)
		req_fail(r, rc, &err);
	return rc != 0;
}

static int check_entry(const struct store *s, const char *service, const struct str_map *labels,
                       const struct md_task_spec *task, struct mesh_err *err)
{
	CLEAN_FREE char *privilege = stack_privilege(s, labels, task);
	if (privilege)
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "%s: only an administrator may enter the tasks of service %s, which has this",
		                 privilege, service);
	return 0;
}

static int check_task_entry(const struct store *s, const struct md_task *t, struct mesh_err *err)
{
	/* The store no longer has the spec of such a task, so its privileges are unknown. */
	if (task_is_kept(s, t))
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "task %s is kept only for its log, so only an administrator may enter it", t->meta.id);
	return check_entry(s, t->service_name, &t->service_labels, &t->spec, err);
}

/* During an update, tasks may still have a privilege that the service has lost. */
static int check_service_entry(const struct store *s, const struct md_service *svc, struct mesh_err *err)
{
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	int rc = check_entry(s, svc->spec.name, &svc->spec.labels, &svc->spec.task, err);

	for (size_t i = 0; !rc && i < tasks.n; i++)
		if (!md_task_ended(tasks.v[i]))
			rc = check_task_entry(s, tasks.v[i], err);
	return rc;
}

int stack_key_check(const struct req *r, enum store_kind k, const void *obj, struct mesh_err *err)
{
	if (!r->stack || k == STORE_NODE) /* The routes of nodes show a key only their names and states. */
		return 0;
	const struct store *s = store_of(r);
	if (!s)
		return api_not_manager(r->api, err);

	enum stack_access access = access_of(r);
	bool allowed = access == STACK_READS ? stack_sees(s, r->stack, k, obj) : stack_owns(s, r->stack, k, obj);
	if (!allowed)
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "%s %.200s does not belong to stack %s, so it needs an administrator",
		                 store_kind_name(k), r->arg[0], r->stack);

	if (access != STACK_ENTERS)
		return 0;
	return k == STORE_TASK ? check_task_entry(s, obj, err) : check_service_entry(s, obj, err);
}

int stack_key_check_entry(const struct req *r, const struct md_service *svc, struct mesh_err *err)
{
	if (!r->stack)
		return 0;
	if (!stack_owns(r->store, r->stack, STORE_SERVICE, svc))
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "service %s does not belong to stack %s, so it needs an administrator", svc->spec.name,
		                 r->stack);
	return check_service_entry(r->store, svc, err);
}

bool stack_key_refuse_task(struct req *r, const struct md_task *t)
{
	struct mesh_err err = { 0 };
	int rc = stack_key_check(r, STORE_TASK, t, &err);
	if (rc)
		req_fail(r, rc, &err);
	return rc != 0;
}

bool stack_key_sees(const struct req *r, enum store_kind k, const void *obj)
{
	if (!r->stack)
		return true;

	const struct store *s = store_of(r);
	return s && stack_sees(s, r->stack, k, obj);
}

const struct stack_limit *stack_key_limit(const struct req *r, struct stack_limit *room)
{
	*room = (struct stack_limit){ .stack = r->stack, .before = r->store, .find_pin = find_pin, .arg = r->api };
	return r->stack ? room : NULL;
}
