/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/doctor/volumes.h"

#include "base/mem.h"
#include "control/features/volumes/copies/users.h"
#include "control/features/volumes/moves/group.h"
#include "control/features/volumes/moves/standby.h"
#include "control/model/volumes.h"

#define SAID_MAX 20 /* findings of each kind; a lost node may have hundreds of volumes */

/* Takes text and mend. */
static void add(struct doctor_findings *out, int severity, const char *node, char *text, char *mend)
{
	*LIST_ADD(&out->list) = (struct doctor_finding){ .severity = severity,
		                                         .check = xstrdup("volume"),
		                                         .node = xstrdup(node ? node : ""),
		                                         .text = text,
		                                         .mend = mend };
}

/* The name of the node with a copy that the task is bound to, or NULL. */
static const char *awaited_node(const struct store *s, const struct md_task *t)
{
	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	const struct md_volume_copy *c = NULL;
	struct md_volume_uses u = { 0 };
	if (svc)
		md_task_volume_uses(svc, t, &u);
	for (size_t i = 0; i < u.use.n && !c; i++)
		c = md_volume_copy_of(store_by_name(s, STORE_VOLUME, u.use.v[i].name), t->service_name);
	md_volume_uses_fini(&u);
	return c ? c->hostname : NULL;
}

/* A task's reason is the fact, and then sentences that say what to do. */
static void find_waiting(const struct store *s, struct doctor_findings *out)
{
	size_t n = 0;
	STORE_EACH(s, STORE_TASK, struct md_task, t) {
		const char *why = t->status.err;
		if (!md_task_wanted(t) || !why || !starts_with(why, MD_VOLUME_WAITS) || n++ >= SAID_MAX)
			continue;
		const char *mend = strstr(why, ". To ");
		int fact = (int)(mend ? (size_t)(mend - why) : strlen(why));
		add(out, DOCTOR_ERROR, awaited_node(s, t),
		    xasprintf("task %s.%llu %.*s", t->service_name, (unsigned long long)t->slot, fact, why),
		    mend ? xasprintf("t%s", mend + strlen(". T")) : NULL);
	}
	if (n > SAID_MAX)
		add(out, DOCTOR_ERROR, NULL, xasprintf("%zu more tasks wait for a volume", n - SAID_MAX),
		    xstrdup("meshctl service ps SERVICE says for which"));
}

/* Returns how many findings it has added. */
static size_t find_strays(const struct store *s, const struct md_volume *v, struct doctor_findings *out)
{
	const struct md_volume_copy *home = md_volume_current(v);
	const char *service = home ? volume_tied_service(s, home) : NULL;
	for (size_t i = 0; service && i < v->copies.n; i++) {
		const struct md_volume_copy *c = &v->copies.v[i];
		if (c == home || c->moved || c->standby || c->diverged || c->missing || !c->reported ||
		    !md_volume_copy_has_data(c) || c->containers.n || volume_wanted_user(s, v->name, c->node.s))
			continue;
		add(out, c->old ? DOCTOR_INFO : DOCTOR_WARNING, c->hostname,
		    xasprintf("it has data in volume %s that no task sees: service %s uses the copy on %s", v->name,
		              service, home->hostname),
		    xasprintf(
			    "if this copy is the right one: meshctl service scale %s=0, meshctl volume use %s %s, and "
			    "scale it up again. If not: meshctl volume rm %s, on %s",
			    service, v->name, c->hostname, v->name, c->hostname));
		return 1;
	}
	return 0;
}

static size_t find_diverged(const struct md_volume *v, struct doctor_findings *out)
{
	size_t had = out->list.n;
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (md_volume_copy_diverged(c))
			add(out, DOCTOR_WARNING, c->hostname,
			    xasprintf("its copy of volume %s is diverged: it may have writes that no task sees",
			              v->name),
			    xasprintf("save them with meshctl volume backup --node %s %s FILE, and remove the copy: "
			              "meshctl "
			              "volume rm --node %s %s. To go back to it: scale its services to 0, and meshctl "
			              "volume use %s %s",
			              c->hostname, v->name, c->hostname, v->name, v->name, c->hostname));
	return out->list.n - had;
}

static void find_failing_moves(const struct store *s, struct doctor_findings *out)
{
	size_t n = 0;
	STORE_EACH(s, STORE_MOVE, struct md_move, m) {
		if (!md_move_open(m) || !m->error || n++ >= SAID_MAX)
			continue;
		const char *to = store_node_name(s, m->to.s);
		add(out, DOCTOR_WARNING, store_node_name(s, m->from.s),
		    xasprintf("volume %s has not moved to %s: %s", m->volumes.v[0], to, m->error),
		    xasprintf("mend that, and go on with meshctl volume move %s %s", m->volumes.v[0], to));
	}
}

/* A service that sleeps has no task that would say so. Returns how many findings it has added. */
static size_t find_left_behind(const struct store *s, const struct md_volume *v, struct doctor_findings *out)
{
	const struct md_volume_copy *home = md_volume_current(v);
	const struct md_node *n = home && home->reported ? store_get(s, STORE_NODE, home->node.s) : NULL;
	if (!n || n->spec.availability != MD_AVAIL_DRAIN || home->shared || !volume_tied_service(s, home) ||
	    move_of(s, v->name, NULL))
		return 0;
	add(out, DOCTOR_WARNING, home->hostname,
	    xasprintf("it is drained, and volume %s of service %s cannot leave it", v->name,
	              volume_tied_service(s, home)),
	    xasprintf("meshctl volume move %s NODE says what a node lacks", v->name));
	return 1;
}

static size_t find_missing(const struct md_volume *v, struct doctor_findings *out)
{
	size_t had = out->list.n;
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->missing)
			add(out, c->old ? DOCTOR_WARNING : DOCTOR_ERROR, c->hostname,
			    xasprintf("volume %s is missing from its disk, and no command has removed it", v->name),
			    xasprintf("mount that disk. If the data is gone for good: meshctl volume rm --node %s %s",
			              c->hostname, v->name));
	return out->list.n - had;
}

struct standby_search {
	struct store_tx *tx;
	struct doctor_findings *out;
	size_t warnings, notes;
};

/* A standby is late if it has missed two passes, and a minute for the third. */
static void find_standby(void *arg, const struct md_volume *v, const struct md_standby *wish)
{
	struct standby_search *search = arg;
	struct doctor_findings *out = search->out;
	const struct store_tx *tx = search->tx;
	const struct md_volume_copy *c = md_volume_standby(v);
	int64_t age = c ? MAX(store_tx_now(tx) - c->taken_at, 0) : 0;
	struct mesh_err err = { 0 };
	char text[CLOCK_TEXT_MAX];
	const char *why = standby_check(tx, v, &err) ? err.msg : NULL;
	LIST_EACH(&v->copies, const struct md_volume_copy, o)
		why = o->error ? o->error : why;
	if (!why && age > 2 * wish->every_ns + 60 * NS_PER_SEC)
		why = "its passes are late";
	if (!why && wish->failover && age > md_standby_max_age(wish))
		why = "it is too old to take over by itself (" MD_LABEL_COPIES_MAX_AGE ")";
	CLEAN_FREE char *fact = c ? xasprintf("the standby of volume %s is %s old", v->name,
	                                      duration_format(age - age % NS_PER_SEC, text))
	                          : xasprintf("volume %s has no whole standby yet", v->name);
	if (why && search->warnings++ < SAID_MAX)
		add(out, DOCTOR_WARNING, c ? c->hostname : NULL, xasprintf("%s: %s", fact, why),
		    xstrdup(md_volume_refusing(v)
		                    ? "meshctl why says how to choose between the two copies"
		                    : "meshctl volume ls shows its copies; the next pass follows by itself"));
	else if (!why && search->notes++ < SAID_MAX)
		add(out, DOCTOR_INFO, c ? c->hostname : NULL, TAKE(fact), NULL);
}

void doctor_volumes_find(const struct store *s, int64_t now, struct doctor_findings *out)
{
	size_t n = 0;
	find_waiting(s, out);
	find_failing_moves(s, out);
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		if (n < SAID_MAX)
			n += find_strays(s, v, out) + find_diverged(v, out) + find_left_behind(s, v, out) +
			     find_missing(v, out);
	struct standby_search search = { store_tx_new(s, now), .out = out };
	standby_each_wish(s, find_standby, &search);
	store_tx_free(search.tx);
}
