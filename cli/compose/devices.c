/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Turns the keys that ask for devices into the container label that carries them. */
#include "base/device/device.h"
#include "base/core/mem.h"
#include "cli/compose/schema.h"
#include "cli/core/api.h"

/* The long form {source, target, permissions} becomes the short one, which docker prints. */
int norm_devices(struct check *ck, struct cv **v, const struct cv_path *at, struct mesh_err *err)
{
	CV_EACH((*v)->kind == CV_LIST ? *v : NULL, it) {
		if (it->v->kind != CV_MAP)
			continue;
		const char *source = cv_at(it->v, "source"), *target = cv_at(it->v, "target");
		const char *access = cv_at(it->v, "permissions");
		if (!*source || it->v->n != 1u + !!*target + !!*access)
			return must_be(ck, it->v, at,
			               "list of texts, or of mappings with source, target and permissions", err);
		if (device_is_cdi(source))
			target = access = "";
		it->v = cv_str(ck->a,
		               arena_printf(ck->a, "%s%s%s%s%s", source, *target ? ":" : "", target, *access ? ":" : "",
		                            access),
		               it->v);
	}
	return 0;
}

/* "gpus: all" is one request for all of them. */
int norm_gpus(struct check *ck, struct cv **v, const struct cv_path *, struct mesh_err *)
{
	if ((*v)->kind != CV_STR || !streq((*v)->s, "all"))
		return 0;
	struct cv *list = cv_new(ck->a, CV_LIST, *v), *request = cv_new(ck->a, CV_MAP, *v);
	cv_set(ck->a, request, "count", *v);
	cv_add(ck->a, list, request);
	*v = list;
	return 0;
}

static int add_request(const struct cv *v, bool gpu, struct str_list *out, struct mesh_err *err)
{
	const char *count = cv_at(v, "count");
	char *end = NULL;
	struct device_request r = { cv_at(v, "driver"), gpu, strtoll(count, &end, 10) };
	if (*end && !streq(count, "all"))
		return mesh_fail(err, MESH_E_INVALID, "the count of devices \"%.40s\" is neither a number nor all",
		                 count);
	if (streq(count, "0"))
		return 0;
	CV_EACH(cv_get(v, "capabilities"), it)
		r.gpu |= streq(cv_text(it->v), "gpu");
	CV_EACH(cv_get(v, "device_ids"), it)
		strs_add(&r.ids, cv_text(it->v));
	int rc = device_request_names(&r, out, err);
	strs_clear(&r.ids);
	return rc;
}

static int add_device(const struct cv *v, struct str_list *out, struct mesh_err *err)
{
	struct device d;

	if (!v->s[strspn(v->s, ":")]) /* its variables are empty */
		return 0;
	int rc = device_parse(cv_text(v), &d, err);
	device_fini(&d);
	strs_add(out, cv_text(v));
	return rc;
}

int service_devices(const char *name, const struct cv *s, json_t *labels, struct mesh_err *err)
{
	const struct cv *reserved = cv_get(cv_get(cv_get(s, "deploy"), "resources"), "reservations");
	const struct cv *gpus = cv_get(s, "gpus");
	const struct cv *lists[] = { cv_get(s, "devices"), cv_get(s, "device_cgroup_rules"), gpus,
		                     cv_get(reserved, "devices") };
	struct str_list all = { 0 };
	struct mesh_err why = { 0 };
	int rc = 0;

	device_list_split(json_string_value(json_object_get(labels, DEVICE_LABEL)), &all);
	size_t labelled = all.n;
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		CV_EACH(lists[i], it)
			if (!rc && (it->v->kind == CV_MAP ? add_request(it->v, lists[i] == gpus, &all, &why)
			                                  : add_device(it->v, &all, &why)))
				rc = cv_fail(it->v, err, "service %.80s: %s", name, why.msg);
	if (!rc && all.n > labelled) {
		CLEAN_FREE char *list = device_list_join(&all);
		json_object_set_new(labels, DEVICE_LABEL, json_string(list));
	}
	strs_clear(&all);
	return rc;
}
