/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The last specs of a service, each with what it changed. */
#include "base/go/gojson.h"
#include "base/spec/changes.h"
#include "control/api/access/mask.h"
#include "control/api/mesh/handlers.h"
#include "control/model/stacks/history.h"
#include "control/model/implied.h"
#include "control/model/objects/network.h"

static json_t *spec_json(const struct md_service_spec *spec, bool masked)
{
	struct jw w = { 0 };
	json_t *j = NULL;
	struct md_service_spec *shown = sch_dup(&md_service_spec_schema, spec);
	md_service_spec_spell_out(shown);
	md_json_write(&w, &md_service_spec_schema, shown);
	sch_free(&md_service_spec_schema, shown);
	if ((masked && mask_json(&w.b, NULL)) || md_json_parse(w.b.data, w.b.len, &j, NULL))
		j = json_object();
	buf_fini(&w.b);
	return j;
}

static json_t *with_network_names(const struct store *s, const json_t *spec)
{
	json_t *copy = json_deep_copy(spec), *attachment;
	size_t i;
	json_array_foreach(json_object_get(json_object_get(copy, "TaskTemplate"), "Networks"), i, attachment) {
		const char *id = json_string_value(json_object_get(attachment, "Target"));
		const struct md_network *n = id ? store_get(s, STORE_NETWORK, id) : NULL;
		if (n)
			json_object_set_new(attachment, "Target", json_string(n->spec.name));
	}
	return copy;
}

static void write_json(struct jw *w, const char *key, const json_t *v)
{
	CLEAN_BUF struct buf text = { 0 };
	json_put(&text, v, 0, false, false);
	jw_kraw(w, key, buf_str(&text));
}

static bool restarts(const struct md_service_spec *earlier, const struct md_service_spec *spec)
{
	JSON_CLEAN from = spec_json(earlier, false);
	JSON_CLEAN to = spec_json(spec, false);
	return spec_changes_restart(from, to) != SPEC_RESTARTS_NONE;
}

/* The changes repeat values under other keys, so a read-only user's specs are masked before they are compared. */
static void write_entry(struct jw *w, const struct req *r, const struct md_history *h, size_t i)
{
	const struct md_history_entry *e = &h->v[i];
	const struct md_service_spec *before = &h->v[i ? i - 1 : 0].spec;
	JSON_CLEAN spec = spec_json(&e->spec, r->read_only_user != NULL);
	JSON_CLEAN earlier = spec_json(before, r->read_only_user != NULL);
	JSON_CLEAN from = with_network_names(r->store, earlier);
	JSON_CLEAN to = with_network_names(r->store, spec);
	JSON_CLEAN changes = spec_changes(from, to);
	jw_open(w, '{');
	jw_kint(w, "Version", (int64_t)e->number);
	if (e->since)
		jw_ktime(w, "CreatedAt", e->since);
	else
		jw_kstr(w, "CreatedAt", "");
	if (e->user)
		jw_kstr(w, "User", e->user);
	jw_kbool(w, "Current", i == h->n - 1);
	jw_kbool(w, "Restarts", restarts(before, &e->spec));
	write_json(w, "Changes", changes);
	write_json(w, "Spec", spec);
	jw_close(w, '}');
}

void api_mesh_service_history(struct req *r)
{
	struct md_history h;
	const void *sv = need_object(r, STORE_SERVICE);
	if (!sv)
		return;
	md_history_read(sv, &h);
	struct jw w = jw_begin('[');
	for (size_t i = h.n; i--;)
		write_entry(&w, r, &h, i);
	jw_close(&w, ']');
	md_history_fini(&h);
	req_reply_json(r, 200, &w);
}
