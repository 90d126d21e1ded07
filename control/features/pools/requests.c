/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/requests.h"

#include "base/os/clock.h"
#include "control/features/pools/keep.h"
#include "control/features/pools/state.h"
#include "control/manager/store/secret_text.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/secret.h"

#define SPEC_MAX (32u << 10)
#define NAME_MAX_LEN 40
#define TIME_MAX (720 * 3600 * NS_PER_SEC)
#define INVALID(...) mesh_fail(err, MESH_E_INVALID, __VA_ARGS__)

static bool is_name(const char *s)
{
	size_t n = strspn(s ?: "", "abcdefghijklmnopqrstuvwxyz0123456789-");
	return n && n <= NAME_MAX_LEN && !s[n] && *s != '-' && s[n - 1] != '-';
}

static bool is_time(int64_t ns)
{
	return !ns || (ns >= NS_PER_SEC && ns <= TIME_MAX);
}

static int check_spec(const struct store *s, const struct md_pool_spec *spec, struct mesh_err *err)
{
	CLEAN_BUF struct buf encoded = { 0 };
	sch_encode(&md_pool_spec_schema, spec, &encoded);
	if (encoded.len > SPEC_MAX)
		return INVALID("the settings are larger than %u KiB", SPEC_MAX >> 10);
	if (!is_name(spec->name) || !is_name(spec->driver))
		return INVALID("the names of a pool and of its driver have 1 to %d lower-case letters, digits and "
		               "inner hyphens",
		               NAME_MAX_LEN);
	if (!spec->max || spec->max > MD_POOL_MAX)
		return INVALID("a pool needs a maximum between 1 and %d (--max)", MD_POOL_MAX);
	if (spec->min > spec->max)
		return INVALID("the minimum %u is above the maximum %u", spec->min, spec->max);
	if (!is_time(spec->down) || !is_time(spec->replace_after))
		return INVALID("--down and --replace-after must be between 1s and 720h");
	LIST_EACH(&spec->labels, const struct str_pair, l)
		if (starts_with(l->key, MD_LABEL_MACHINE))
			return INVALID("label %.100s: the pool sets the labels " MD_LABEL_MACHINE "* itself", l->key);
	return secret_text_check(s, spec->credentials, err);
}

/* Sets the fields that an update may change. */
static void set_limits(struct md_pool_spec *to, const struct md_pool_spec *from)
{
	to->min = from->min;
	to->max = from->max;
	to->down = from->down ?: 600 * NS_PER_SEC;
	to->replace_after = from->replace_after;
	to->paused = from->paused;
	str_set(&to->credentials, from->credentials);
}

/* New machines must be in the managers' network, and after a restore that may have another tag than the swarm. */
static const char *tag_of_managers(const struct store *s)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->manager && smap_get(&n->spec.labels, MD_LABEL_MACHINE "tag"))
			return smap_get(&n->spec.labels, MD_LABEL_MACHINE "tag");
	return smap_get(&store_cluster(s)->spec.labels, MD_LABEL_MACHINE "tag") ?: store_cluster(s)->meta.id;
}

int pool_create(struct store_tx *tx, const char *id, const struct md_pool_spec *spec, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	int rc = check_spec(s, spec, err);
	if (rc)
		return rc;
	if (store_by_name(s, STORE_POOL, spec->name))
		return mesh_fail(err, MESH_E_CONFLICT, "pool %s exists already: see 'meshctl machine pool update'",
		                 spec->name);
	struct md_pool *p = store_tx_create(tx, STORE_POOL, id);
	sch_copy(&md_pool_spec_schema, &p->spec, spec);
	set_limits(&p->spec, spec);
	p->tag = xstrdup(tag_of_managers(s));
	return 0;
}

static bool same_pairs(const struct str_map *a, const struct str_map *b)
{
	LIST_EACH(a, const struct str_pair, x)
		if (!smap_get(b, x->key) || !streq(smap_get(b, x->key), x->value))
			return false;
	return a->n == b->n;
}

int pool_update(struct store_tx *tx, const struct md_pool *old, const struct md_pool_spec *spec, struct mesh_err *err)
{
	int rc = check_spec(store_tx_base(tx), spec, err);
	if (rc)
		return rc;
	if (!streq(spec->name, old->spec.name) || !streq(spec->driver, old->spec.driver) ||
	    !same_pairs(&spec->options, &old->spec.options) || !same_pairs(&spec->labels, &old->spec.labels))
		return INVALID("the name, driver, options and labels of a pool cannot change: create another pool, and "
		               "remove this one");
	struct md_pool *p = store_tx_edit(tx, STORE_POOL, old->meta.id);
	set_limits(&p->spec, spec);
	p->retry_at = 0;
	p->removal = MD_REMOVAL_NONE;
	free(TAKE(p->error));
	free(TAKE(p->list_error));
	free(TAKE(p->message));
	LIST_EACH(&p->machines, struct md_machine, m) {
		if (old->removal)
			m->removal = MD_REMOVAL_NONE;
		if (m->state == MD_MACHINE_REMOVING)
			m->failures = 0;
	}
	store_tx_touch_version(tx, p);
	return 0;
}

/* Refuses what no waiting would end. */
static int check_removal(const struct store *s, const struct md_pool *p, const struct md_machine *m, bool force,
                         struct mesh_err *err)
{
	const struct md_node *n = store_get(s, STORE_NODE, m->node.s);
	CLEAN_FREE char *role = n ? keep_for_role(n) : NULL;
	enum keep_despite despite = p->spec.replace_after ? DESPITE_NO_ANSWER : DESPITE_NOTHING;
	CLEAN_FREE char *data =
		n && m->state == MD_MACHINE_DOWN ? keep_for_loss(&(struct evidence){ s }, n, despite) : NULL;
	if (role)
		return mesh_fail(err, MESH_E_CONFLICT, "machine %s is a manager: demote it first", m->instance.name);
	if (keep_for_original(s, m))
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"machine %s does not follow this swarm, which was restored, and may serve the original. If "
			"it does not, delete it at the provider: the pool then forgets it",
			m->instance.name);
	if (!force && (data || m->state == MD_MACHINE_UNKNOWN))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "machine %s does not answer, and %s: --force deletes it with its disk",
		                 m->instance.name, data ?: "it may have data");
	return 0;
}

int pool_remove(struct store_tx *tx, const struct md_pool *old, const char *machine, bool force, struct mesh_err *err)
{
	struct md_pool *p = store_tx_edit(tx, STORE_POOL, old->meta.id);
	enum md_removal removal = force ? MD_REMOVAL_FORCED : MD_REMOVAL_REQUESTED;
	bool found = !machine;
	LIST_EACH(&p->machines, struct md_machine, m) {
		if (machine && !streq(m->instance.name, machine))
			continue;
		int rc = check_removal(store_tx_base(tx), p, m, force, err);
		if (rc)
			return rc;
		m->removal = removal;
		found = true;
	}
	if (!machine) {
		p->removal = removal;
		free(TAKE(p->message));
		free(TAKE(p->list_error));
	}
	return found ? 0 : mesh_fail(err, MESH_E_NOT_FOUND, "pool %s has no machine %.100s", p->spec.name, machine);
}

int pool_check_unused(const struct store *s, const struct md_secret *o, struct mesh_err *err)
{
	const char *secret = o->spec.name;
	STORE_EACH(s, STORE_POOL, struct md_pool, p)
		if (streq(p->spec.credentials, secret))
			return mesh_fail(err, MESH_E_IN_USE, "secret '%s' is in use by pool %s", secret, p->spec.name);
	return 0;
}
