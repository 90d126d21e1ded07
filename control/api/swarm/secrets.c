/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Secrets and configs: the same calls for two kinds of object. */
#include <ctype.h>

#include "base/core/mem.h"
#include "control/api/common/filters.h"
#include "control/api/common/stack_key.h"
#include "control/api/swarm/handlers.h"
#include "control/api/swarm/secrets.h"
#include "control/api/swarm/versions.h"
#include "control/manager/feature/feature.h"
#include "control/manager/feature/removal.h"
#include "control/model/container/tmpl.h"
#include "control/model/objects/service.h"
#include "control/model/routes/certificate.h"

#define SECRET_MAX (500u << 10)
#define CONFIG_MAX (1000u << 10)

static bool is_secret(enum store_kind k)
{
	return k == STORE_SECRET;
}

static const char *kind_text(enum store_kind k)
{
	return is_secret(k) ? "secret" : "config";
}

static const struct schema *spec_schema(enum store_kind k)
{
	return is_secret(k) ? &md_secret_spec_schema : &md_config_spec_schema;
}

/* Code below reads a config as a secret: both specs begin with name, labels, data. */
static_assert(offsetof(struct md_secret_spec, name) == offsetof(struct md_config_spec, name) &&
                      offsetof(struct md_secret_spec, labels) == offsetof(struct md_config_spec, labels) &&
                      offsetof(struct md_secret_spec, data) == offsetof(struct md_config_spec, data) &&
                      offsetof(struct md_secret, spec) == offsetof(struct md_config, spec),
              "a config is seen as a secret below");

/* The facts that filters are compared with. */
struct facts {
	const char *id, *name;
	const struct str_map *labels;
};
#define FACT(f) offsetof(struct facts, f)
static const struct filter_def secret_filters[] = {
	{ "id", FILTER_PREFIX, FACT(id), NULL },
	{ "label", FILTER_LABELS, FACT(labels), NULL },
	{ "name", FILTER_PREFIX, FACT(name), NULL },
	{ "names", FILTER_EXACT, FACT(name), NULL },
	{ NULL, 0, 0, NULL },
};

static void write_object(struct jw *w, const struct store *, const void *o, uint64_t kind)
{
	md_json_write(w, store_kind_schema((enum store_kind)kind), o);
}

static void list(struct req *r, enum store_kind k)
{
	struct filters f = { 0 };
	if (req_filters(r, secret_filters, &f))
		return;
	struct store_list all = store_all(r->store, k);
	struct list *l = list_new(k, write_object, k);
	for (size_t i = 0; i < all.n; i++) {
		const struct md_secret *o = all.v[i];
		struct facts facts = { o->meta.id, o->spec.name, &o->spec.labels };
		if (filters_match(&f, &facts) && stack_key_sees(r, k, o))
			list_add(l, o);
	}
	filters_clear(&f);
	req_reply_list(r, l);
}

static void inspect(struct req *r, enum store_kind k)
{
	struct jw w = { 0 };
	const void *o = need_object(r, k);
	if (!o)
		return;
	md_json_write(&w, store_kind_schema(k), o);
	req_reply_json(r, 200, &w);
}

/* State of a request between building its change and answering. */
struct pending {
	enum store_kind kind;
	char id[MESH_ID_LEN + 1];
	struct md_secret_spec *spec; /* with the schema of its kind */
};

static void pending_free(void *data)
{
	struct pending *p = data;
	sch_free(spec_schema(p->kind), p->spec);
	free(p);
}

static struct pending *pending_new(struct req *r, enum store_kind k)
{
	struct pending *p = XNEW(struct pending);
	p->kind = k;
	p->spec = sch_new(spec_schema(k));
	req_keep(r, p, pending_free);
	return p;
}

static bool name_valid(const char *s)
{
	size_t n = s ? strlen(s) : 0;
	if (!n || n > 64 || !isalnum((unsigned char)s[0]) || !isalnum((unsigned char)s[n - 1]))
		return false;
	for (size_t i = 0; i < n; i++)
		if (!isalnum((unsigned char)s[i]) && !strchr("-_.", s[i]))
			return false;
	return true;
}

static int check_spec(const struct pending *p, struct mesh_err *err)
{
	const struct md_secret_spec *s = p->spec;
	size_t max = is_secret(p->kind) ? SECRET_MAX : CONFIG_MAX;
	if (!name_valid(s->name))
		return api_rpc_fail(err, MESH_E_INVALID, "InvalidArgument",
		                    "invalid name, only 64 [a-zA-Z0-9-_.] characters allowed, and the start and end "
		                    "character must be [a-zA-Z0-9]");
	if (s->data.n >= max || (!s->data.n && !(is_secret(p->kind) && s->driver)))
		return api_rpc_fail(err, MESH_E_INVALID, "InvalidArgument",
		                    "%s data must be larger than 0 and less than %zu bytes", kind_text(p->kind), max);
	if (is_secret(p->kind) && s->driver)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "secret drivers are not supported");
	const struct md_driver *d =
		is_secret(p->kind) ? s->templating : ((const struct md_config_spec *)(const void *)s)->templating;
	int rc = tmpl_check(d ? d->name : NULL, &s->data, err);
	return rc ? mesh_wrap(err, rc, "%s %s", kind_text(p->kind), s->name) : 0;
}

static int add(struct api *api, const struct store *s, struct store_tx *tx, struct pending *p, struct mesh_err *err)
{
	if (store_by_name(s, p->kind, p->spec->name))
		return api_rpc_fail(err, MESH_E_CONFLICT, "AlreadyExists", "%s %s already exists", kind_text(p->kind),
		                    p->spec->name);
	api_new_id(api, p->id);
	struct md_secret *o = store_tx_create(tx, p->kind, p->id);
	sch_copy(spec_schema(p->kind), &o->spec, p->spec);
	return 0;
}

static int build_create(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct pending *p = r->data;
	struct stack_limit limit;
	int rc = stack_limit_secret(stack_key_limit(r, &limit), p->kind, NULL, p->spec, err);
	return rc ? rc : add(r->api, r->store, tx, p, err);
}

void *api_secret_add(struct api *api, const struct admission *a, enum store_kind k, const json_t *spec,
                     struct mesh_err *err)
{
	struct pending p = { .kind = k, .spec = sch_new(spec_schema(k)) };
	bool refused = md_json_read(spec_schema(k), p.spec, spec, "", NULL, err) || check_spec(&p, err) ||
	               stack_limit_secret(a->limit, k, NULL, p.spec, err) || add(api, a->store, a->tx, &p, err);
	sch_free(spec_schema(k), p.spec);
	return refused ? NULL : store_tx_edit(a->tx, k, p.id);
}

static void reply_created(struct req *r)
{
	req_reply_id(r, 201, "ID", ((struct pending *)r->data)->id);
}

static void create(struct req *r, enum store_kind k)
{
	struct mesh_err err = { 0 };
	struct pending *p = pending_new(r, k);
	if (req_decode(r, spec_schema(k), p->spec))
		return;
	int rc = check_spec(p, &err);
	if (rc)
		req_fail(r, rc, &err);
	else
		req_change(r, build_create, reply_created);
}

static int check_own(enum store_kind k, const struct md_secret *old, struct mesh_err *err)
{
	if (is_secret(k) && md_secret_managed(old))
		return mesh_fail(err, MESH_E_INVALID,
		                 "secret %s is kept by the cluster for its front door, and cannot be changed",
		                 old->spec.name);
	return 0;
}

static void *set_labels(struct store_tx *tx, enum store_kind k, const struct md_secret *old,
                        const struct md_secret_spec *spec)
{
	struct md_secret *o = store_tx_edit(tx, k, old->meta.id);
	smap_clear(&o->spec.labels);
	smap_set_all(&o->spec.labels, &spec->labels);
	return o;
}

int api_secret_relabel(const struct admission *a, enum store_kind k, const json_t *spec, struct mesh_err *err)
{
	const struct md_secret *old = store_by_name(a->store, k, md_json_text(spec, "Name"));
	SCH_LOCAL(md_secret_spec, given);
	if (!old)
		return mesh_fail(err, MESH_E_NOT_FOUND, "%s not found", kind_text(k));
	if (check_own(k, old, err) || md_json_read(&md_secret_spec_schema, &given, spec, "", NULL, err))
		return MESH_E_INVALID;
	if (stack_limit_secret(a->limit, k, old, &given, err))
		return MESH_E_FORBIDDEN;
	void *o = set_labels(a->tx, k, old, &given);
	if (!sch_equal(store_kind_schema(k), o, old))
		store_tx_touch_version(a->tx, o);
	return 0;
}

/* Only labels may change, as in the engine: tasks already have the data. */
static int build_update(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct pending *p = r->data;
	const struct md_secret_spec *spec = p->spec;
	const void *found;
	int rc = api_find(r, p->kind, &found, err);
	if (rc)
		return rc;
	const struct md_secret *old = found;
	rc = check_own(p->kind, old, err);
	if (!rc)
		rc = api_check_version(r, &old->meta, err);
	if (rc)
		return rc;
	bool same_data = !spec->data.n || (spec->data.n == old->spec.data.n &&
	                                   memcmp(spec->data.p, old->spec.data.p, spec->data.n) == 0);
	const struct md_secret *version =
		!streq(spec->name, old->spec.name) ? NULL : version_with(r->store, p->kind, old, &spec->data);
	if (!same_data && !version)
		return api_rpc_fail(
			err, MESH_E_INVALID, "InvalidArgument",
			"only updates to Labels are allowed: the content of %s %s stays what it is. Give the "
			"changed one another name (name: %s_2 in a stack file) and its services roll, or use "
			"meshctl stack deploy, which does that by itself",
			kind_text(p->kind), old->spec.name, old->spec.name);
	if (spec->name && !streq(spec->name, old->spec.name))
		return api_rpc_fail(err, MESH_E_INVALID, "InvalidArgument", "only updates to Labels are allowed");

	struct stack_limit limit;
	rc = stack_limit_secret(stack_key_limit(r, &limit), p->kind, old, spec, err);
	if (rc)
		return rc;

	struct md_secret *changed = set_labels(tx, p->kind, old, spec);
	if (version)
		smap_set(&changed->spec.labels, LABEL_STANDS_FOR, version->spec.name);
	store_tx_touch_version(tx, changed);
	return 0;
}

static void update(struct req *r, enum store_kind k)
{
	struct pending *p = pending_new(r, k);
	if (!req_decode(r, spec_schema(k), p->spec))
		req_change(r, build_update, req_reply_ok);
}

static bool service_uses(const struct store *s, const struct md_service *sv, enum store_kind k, const char *id)
{
	const struct md_container_spec *c = sv->spec.task.container;
	for (size_t i = 0; c && is_secret(k) && i < c->secrets.n; i++)
		if (streq(c->secrets.v[i].secret.s, id))
			return true;
	for (size_t i = 0; c && !is_secret(k) && i < c->configs.n; i++)
		if (streq(c->configs.v[i].config.s, id))
			return true;
	FEATURE_EACH(f, uses_secret)
		if (is_secret(k) && f->uses_secret(s, sv, id))
			return true;
	return false;
}

static int check_unused(const struct store *s, enum store_kind k, const struct md_secret *o, struct mesh_err *err)
{
	CLEAN_BUF struct buf names = { 0 };
	size_t n = 0;
	STORE_EACH(s, STORE_SERVICE, struct md_service, sv)
		if (service_uses(s, sv, k, o->meta.id) && n++ < 20)
			buf_printf(&names, "%s%s", names.len ? ", " : "", sv->spec.name);
	int rc = 0;
	if (n)
		rc = api_rpc_fail(err, MESH_E_IN_USE, "InvalidArgument",
		                  "%s '%s' is in use by the following service%s: %s", kind_text(k), o->spec.name,
		                  n > 1 ? "s" : "", buf_str(&names));
	return rc;
}

int api_secret_check_removal(const struct store *s, enum store_kind k, const void *o, struct mesh_err *err)
{
	int rc = check_unused(s, k, o, err);
	FEATURE_EACH(f, check_secret_removal)
		if (!rc && is_secret(k))
			rc = f->check_secret_removal(s, o, err);
	return rc;
}

static int remove_object(struct req *r, struct store_tx *tx, enum store_kind k, struct mesh_err *err)
{
	const void *found;
	int rc = api_find(r, k, &found, err);
	if (!rc)
		rc = api_secret_check_removal(r->store, k, found, err);
	if (rc)
		return rc;

	const struct secret_removal removal = { k, found, req_flag(r, "force"), r->api->ops->rng(r->api->arg) };
	FEATURE_EACH(f, before_secret_removal) {
		rc = f->before_secret_removal(tx, &removal, err);
		if (rc)
			return rc;
	}
	store_tx_delete(tx, k, ((const struct md_meta *)found)->id);
	return 0;
}

static int build_secret_remove(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return remove_object(r, tx, STORE_SECRET, err);
}

static int build_config_remove(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return remove_object(r, tx, STORE_CONFIG, err);
}

void api_secret_list(struct req *r)
{
	list(r, STORE_SECRET);
}

void api_secret_inspect(struct req *r)
{
	inspect(r, STORE_SECRET);
}

void api_secret_create(struct req *r)
{
	create(r, STORE_SECRET);
}

void api_secret_update(struct req *r)
{
	update(r, STORE_SECRET);
}

void api_secret_remove(struct req *r)
{
	req_change(r, build_secret_remove, req_reply_no_content);
}

void api_config_list(struct req *r)
{
	list(r, STORE_CONFIG);
}

void api_config_inspect(struct req *r)
{
	inspect(r, STORE_CONFIG);
}

void api_config_create(struct req *r)
{
	create(r, STORE_CONFIG);
}

void api_config_update(struct req *r)
{
	update(r, STORE_CONFIG);
}

void api_config_remove(struct req *r)
{
	req_change(r, build_config_remove, req_reply_no_content);
}
