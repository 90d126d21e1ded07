/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What doctor and why say about volumes. */
#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/text/path.h"
#include "control/features/volumes/copies/users.h"
#include "control/features/volumes/folders/search.h"
#include "control/features/volumes/moves/group.h"
#include "control/features/volumes/moves/status.h"
#include "control/manager/store/restoring.h"
#include "control/manager/store/volume_word.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/backup.h"
#include "control/model/volumes/volumes.h"
#include "control/why/inquiry.h"
#include "control/model/nodes/replace.h"

#define PER_KIND_MAX 20 /* Findings of each kind are limited, because a lost node may have hundreds of volumes. */

static const char *ref_of(const struct store *s, const struct md_volume_copy *c)
{
	return store_node_ref(s, c->node.s, c->hostname);
}

/* Returns the name of the node with a copy or folder that the task is bound to, or NULL. */
static const char *awaited_node(const struct store *s, const struct md_task *t)
{
	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	if (svc) {
		md_task_volume_uses(svc, t, &uses);
		md_task_add_bind_uses(svc, t, &uses);
	}

	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		const struct md_volume *v = store_by_name(s, STORE_VOLUME, use->name);
		const struct md_volume_copy *c = md_volume_copy_of(v, t->service_name);
		if (c)
			return c->hostname;
	}
	return NULL;
}

/* The error of a waiting task has the fact first, and then sentences that say what to do. */
static void add_waiting(const struct store *s, const struct md_task *t, struct findings *out)
{
	const char *why = t->status.err;
	struct wait_parts parts = md_task_wait_parts(t);
	CLEAN_FREE char *advice = parts.advice_at ? xasprintf("to %s", why + parts.advice_at) : NULL;

	finding_add(out, FINDING_ERROR, FOUND_VOLUME, awaited_node(s, t), advice, "task %s.%llu %.*s", t->service_name,
	            (unsigned long long)t->slot, (int)parts.fact_len, why)
		->told_by_why = true;
}

static void find_waiting(const struct store *s, struct findings *out)
{
	size_t n = 0;
	STORE_EACH(s, STORE_TASK, struct md_task, t) {
		if (!md_task_wanted(t) || !t->status.err || !md_task_awaits_volume(t))
			continue;
		if (n < PER_KIND_MAX)
			add_waiting(s, t, out);
		n++;
	}

	if (n > PER_KIND_MAX)
		finding_add(out, FINDING_ERROR, FOUND_VOLUME, NULL, "meshctl service ps SERVICE says for which",
		            "%zu more tasks wait for a volume", n - PER_KIND_MAX)
			->told_by_why = true;
}

/* Has the copy data that nothing uses, and that no move, standby or failover explains? */
static bool is_stray(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c)
{
	if (c->role != COPY_CURRENT && c->role != COPY_GIVEN_UP)
		return false;
	if (c->missing || !c->reported || !md_volume_copy_has_data(c))
		return false;
	return !c->containers.n && !volume_wanted_user(s, v->name, c->node.s);
}

/* Returns how many findings it has added. */
static size_t find_strays(const struct store *s, const struct md_volume *v, struct findings *out)
{
	const struct md_volume_copy *home = md_volume_current(v);
	const char *service = home ? volume_tied_service(s, v, home) : NULL;
	if (!service)
		return 0;

	const char *title = md_volume_title(v);
	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		if (c == home || !is_stray(s, v, c))
			continue;

		struct finding *f = finding_add(
			out, c->role != COPY_CURRENT ? FINDING_INFO : FINDING_WARNING, FOUND_VOLUME, c->hostname, NULL,
			"it has data in volume %s that no task sees: service %s uses the copy on %s", title, service,
			home->hostname);
		CLEAN_FREE char *node = finding_quote(ref_of(s, c));
		CLEAN_FREE char *name = finding_quote(title);
		finding_mend(
			f,
			"if this copy is the right one: meshctl service scale %s=0, meshctl volume use %s %s, and "
			"scale it up again. If not, save it and remove it: meshctl volume backup --node %s %s FILE && "
			"meshctl volume rm --node %s %s",
			service, name, node, node, name, node, name);
		finding_command(f, "meshctl volume backup --node %s %s FILE && meshctl volume rm --node %s %s", node,
		                name, node, name);
		return 1;
	}
	return 0;
}

static size_t find_diverged(const struct store *s, const struct md_volume *v, struct findings *out)
{
	size_t had = out->n;
	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		if (!md_volume_copy_diverged(c))
			continue;

		const char *node = ref_of(s, c);
		const char *title = md_volume_title(v);
		struct finding *f =
			finding_add(out, FINDING_WARNING, FOUND_VOLUME, c->hostname, NULL,
		                    "its copy of volume %s is diverged: it may have writes that no task sees", title);
		finding_mend(f,
		             "save them and remove the copy: meshctl volume backup --node %s %s FILE && "
		             "meshctl volume rm --node %s %s. To go back to it: scale its services to 0, and "
		             "meshctl volume use %s %s",
		             node, title, node, title, title, node);
		f->told_by_why = true;
	}
	return out->n - had;
}

static void find_failing_moves(const struct store *s, struct findings *out)
{
	size_t found = 0;
	STORE_EACH(s, STORE_MOVE, struct md_move, m) {
		if (!md_move_open(m) || !m->error)
			continue;
		if (++found > PER_KIND_MAX)
			return;

		const char *to = store_node_name(s, m->to.s);
		const char *title = store_volume_word(s, m->volumes.v[0]);
		struct finding *f = finding_add(out, FINDING_WARNING, FOUND_VOLUME, store_node_name(s, m->from.s), NULL,
		                                "volume %s has not moved to %s: %s", title, to, m->error);
		finding_mend(f, "fix that, and go on with meshctl volume move %s %s", title, to);
	}
}

/*
 * Finds a volume that cannot leave its drained node. A service that sleeps has no task that would say so. Returns how many
 * findings it has added.
 */
static size_t find_left_copy(const struct store *s, const struct md_volume *v, const struct md_volume_copy *home,
                             struct findings *out)
{
	if ((!home->reported && !v->path) || home->shared)
		return 0;

	const struct md_node *n = store_get(s, STORE_NODE, home->node.s);
	if (!n || n->spec.availability != MD_AVAIL_DRAIN)
		return 0;

	const char *service = volume_tied_service(s, v, home);
	if (!service || move_of(s, v->name))
		return 0;

	if (v->path) {
		struct finding *f = finding_add(
			out, FINDING_WARNING, FOUND_VOLUME, home->hostname, NULL,
			"it is drained, and folder %s of service %s does not leave it by itself", v->path, service);
		finding_mend(f, "end the drain, or take the folder elsewhere: meshctl volume move %s NODE", v->path);
		return 1;
	}

	struct finding *f = finding_add(out, FINDING_WARNING, FOUND_VOLUME, home->hostname, NULL,
	                                "it is drained, and volume %s of service %s cannot leave it", v->name, service);
	if (home == md_volume_current(v))
		finding_mend(f, "meshctl volume move %s NODE says what a node lacks", v->name);
	else
		finding_mend(f, "meshctl volume move --from %s %s NODE says what a node lacks", ref_of(s, home),
		             v->name);
	return 1;
}

static size_t find_left_behind(const struct store *s, const struct md_volume *v, struct findings *out)
{
	size_t found = 0;
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->members.n || c == md_volume_current(v))
			found += find_left_copy(s, v, c, out);
	return found;
}

/* The advice gives the data up only if no other copy of it exists. */
static void mend_missing(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c,
                         struct finding *f)
{
	const char *title = md_volume_title(v);
	const char *first = v->path ? "put it back, mount its disk, or deploy from where it is now" : "mount that disk";
	const struct md_volume_copy *standby = c->role == COPY_CURRENT ? md_volume_standby(v) : NULL;
	int64_t saved_at =
		c->role == COPY_CURRENT ? md_backup_time(store_get(s, STORE_BACKUP, MD_BACKUP_ID), v->name) : 0;

	if (standby && standby->taken_at >= saved_at)
		finding_mend(f, "%s. If the data is gone for good: meshctl volume use %s %s", first, title,
		             ref_of(s, standby));
	else if (saved_at)
		finding_mend(f,
		             "%s. If the data is gone for good: meshctl backup restore --repository REPOSITORY "
		             "--env-file FILE --volume %s",
		             first, title);
	else if (v->path && volume_user(s, v->name, c->node.s))
		finding_mend(f,
		             "%s. To go on with what is at that path now, scale its services to 0. Then: meshctl "
		             "volume use %s %s",
		             first, title, ref_of(s, c));
	else if (v->path)
		finding_mend(f, "%s. To go on with what is at that path now: meshctl volume use %s %s", first, title,
		             ref_of(s, c));
	else
		finding_mend(f, "%s. If the data is gone for good: meshctl volume rm --node %s %s", first, ref_of(s, c),
		             title);
}

static size_t find_missing(const struct store *s, const struct md_volume *v, struct findings *out)
{
	size_t had = out->n;
	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		if (!volume_is_missed(s, v, c))
			continue;

		struct finding *f =
			finding_add(out, c->role == COPY_CURRENT ? FINDING_ERROR : FINDING_WARNING, FOUND_VOLUME,
		                    c->hostname, NULL, "%s %s is missing from its disk, and no command has removed it",
		                    v->path ? "folder" : "volume", md_volume_title(v));
		mend_missing(s, v, c, f);
		f->item = xstrdup(v->name);
	}
	return out->n - had;
}

static int severity_of(const struct volume_status *st)
{
	switch (st->state) {
	case STATUS_FROZEN:
		return FINDING_ERROR;
	case STATUS_BLOCKED:
		return FINDING_WARNING;
	default:
		return FINDING_INFO;
	}
}

struct status_search {
	struct findings *out;
	size_t found[FINDING_SEVERITY_MAX];
};

static void find_status(void *arg, const struct volume_status *st)
{
	struct status_search *search = arg;
	int severity = severity_of(st);

	if (search->found[severity] < PER_KIND_MAX)
		finding_add(search->out, severity, FOUND_VOLUME, st->node, st->mend, "%s", st->text)->told_by_why =
			true;
	search->found[severity]++;
}

static void find_copy_faults(const struct store *s, struct findings *out)
{
	size_t found = 0;
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		found += find_strays(s, v, out);
		found += find_diverged(s, v, out);
		found += find_left_behind(s, v, out);
		found += find_missing(s, v, out);
		if (found >= PER_KIND_MAX)
			return;
	}
}

static void of_cluster(const struct store *s, int64_t now, struct findings *out)
{
	find_waiting(s, out);
	find_failing_moves(s, out);
	find_copy_faults(s, out);
	status_each(s, now, find_status, &(struct status_search){ out });
}

/* ---- the volumes of one service ---- */

static void tell_diverged(struct inquiry *q, const struct md_volume *v, const struct md_volume_copy *c)
{
	const char *host = why_quote(q, ref_of(q->s, c));
	const char *name = why_quote(q, md_volume_title(v));
	struct finding *f =
		why_add(q, FINDING_WARNING, FOUND_VOLUME,
	                "the copy of volume %s on %s is diverged: it may have writes that the service does not see",
	                md_volume_title(v), c->hostname);
	finding_mend(f, "save what you need of it, and remove it");
	finding_command(f, "meshctl volume backup --node %s %s FILE && meshctl volume rm --node %s %s", host, name,
	                host, name);
}

static void tell_ahead(struct inquiry *q, const struct md_volume *v, const struct md_volume_copy *c)
{
	struct finding *f = why_add(q, FINDING_ERROR, FOUND_VOLUME,
	                            "the standby of volume %s on %s has later files than the copy in use, whose "
	                            "disk was set back or emptied",
	                            md_volume_title(v), c->hostname);
	finding_mend(f, "save the standby. Then scale the service to 0, and choose a copy");
	finding_command(f, "meshctl volume backup --node %s %s FILE", why_quote(q, ref_of(q->s, c)),
	                why_quote(q, md_volume_title(v)));
	finding_command(f, "meshctl volume use %s NODE", why_quote(q, md_volume_title(v)));
}

/* Is a copy in the way of the standby? tell_diverged and tell_ahead say how to save it first. */
static bool awaits_choice(const struct md_volume *v)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (md_volume_copy_diverged(c) && !md_volume_standby(v))
			return true;
	return md_volume_refusing(v);
}

static void tell_status(void *arg, const struct volume_status *st)
{
	struct inquiry *q = arg;
	if (!md_volume_copy_of(st->volume, q->service->spec.name))
		return;
	if (st->state == STATUS_BLOCKED && awaits_choice(st->volume))
		return;

	struct finding *f = why_add(q, severity_of(st), FOUND_VOLUME, "%s", st->text);
	if (st->mend)
		finding_mend(f, "%s", st->mend);
	if (st->state == STATUS_FROZEN)
		finding_command(f, "meshctl volume thaw --force   # on %s", st->node);
}

/* Replicas that nobody calls, such as workers, may each keep files of their own. */
static bool has_clients(const struct inquiry *q)
{
	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o) {
		const struct md_task *t = why_outcomes_task(q, o);
		if (t && streq(t->service.s, q->service->meta.id) && why_last_client_ms(&o->of))
			return true;
	}
	return why_is_server(q->running.data[0]);
}

static void assess_split(struct inquiry *q, const char *name)
{
	const struct md_volume *v = store_by_name(q->s, STORE_VOLUME, name);
	CLEAN_STRS struct str_list hosts = { 0 };
	CLEAN_STRS struct str_list empty = { 0 };
	bool written = false;
	bool has_data = false;

	TASK_EACH(&q->running, t) {
		const struct md_volume_copy *c = md_volume_copy_on(v, t->node.s);
		if (!c || c->shared || !c->reported || !md_task_mounts(t, name, MD_MOUNTS_ALL))
			continue;

		strs_add_once(&hosts, why_host(q, t->node.s));
		if (c->empty)
			strs_add_once(&empty, why_host(q, t->node.s));
		else
			has_data = true;
		if (md_task_mounts(t, name, MD_MOUNTS_WRITABLE))
			written = true;
	}

	bool may_differ = written || (has_data && empty.n);
	if (hosts.n < 2 || !may_differ)
		return;

	struct finding *f = why_add(q, has_data && has_clients(q) ? FINDING_WARNING : FINDING_INFO, FOUND_SPLIT_VOLUME,
	                            "its tasks do not see the same files: %s each have their own volume %s",
	                            why_join(q, &hosts), name);
	if (empty.n)
		finding_evidence(f, "it was empty on %s when last measured", why_join(q, &empty));
	finding_mend(f, "run one replica, or put the volume on a file server; neither merges the copies. If they may "
	                "differ, as for a cache, set the label " MD_LABEL_VOLUMES "=" MD_VOLUMES_DISPOSABLE);
	finding_command(f, "meshctl volume ls");
}

/* Many programs can share files, so this is only a note. */
static void assess_writers(struct inquiry *q, const char *name)
{
	CLEAN_STRS struct str_list once = { 0 };
	CLEAN_STRS struct str_list twice = { 0 };
	for (size_t i = 0; i < q->running.len; i++) {
		const char *host = why_host(q, q->running.data[i]->node.s);
		if (md_task_mounts(q->running.data[i], name, MD_MOUNTS_WRITABLE))
			strs_add_once(strs_has(&once, host) ? &twice : &once, host);
	}
	if (!twice.n)
		return;

	struct finding *f = why_add(q, FINDING_INFO, FOUND_SHARED_VOLUME,
	                            "several of its tasks on %s write the same volume %s", why_join(q, &twice), name);
	finding_mend(f, "nothing, if the program is made for that. Two database servers damage their files: run one "
	                "replica");
}

static void assess_replicas(struct inquiry *q)
{
	struct md_volume_uses u;
	if (q->running.len < 2 || md_labels_replaceable(&q->service->spec.labels))
		return;

	md_task_volume_uses(q->service, q->running.data[0], &u);
	LIST_EACH(&u.use, const struct md_volume_use, use)
		if (use->affinity == MD_AFFINITY_PREFERRED) {
			if (!use->of_member)
				assess_split(q, use->name);
			assess_writers(q, use->name);
		}
	md_volume_uses_fini(&u);
}

/* A task that waits says so itself. One that runs has the directory still, wherever that is now. */
static void tell_missing_folder(struct inquiry *q, const struct md_volume *v)
{
	TASK_EACH(&q->running, t) {
		const struct md_volume_copy *c = md_volume_copy_on(v, t->node.s);
		if (!c || !c->missing || !md_task_mounts(t, v->name, MD_MOUNTS_ALL))
			continue;

		struct finding *f = why_add(
			q, FINDING_ERROR, FOUND_VOLUME,
			"folder %s is missing from %s: no backup has what is written now, and the next task will wait",
			v->path, c->hostname);
		finding_evidence(f, "it was renamed, replaced or deleted, or its disk is not mounted");
		mend_missing(q->s, v, c, f);
		return;
	}
}

/* A node may have gone on writing until it joined the restored cluster, which has put the backup's files in use by then. */
static bool is_later_than_restored(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c)
{
	const struct md_restore *r = restoring_get(s);
	if (!r || !r->whole || c->role != COPY_GIVEN_UP || c->missing || !store_get(s, STORE_NODE, c->node.s))
		return false;

	LIST_EACH(&r->volumes, const struct md_restored, restored) {
		int64_t saved_at;
		if (streq(restored->name, v->name) && restored->arrival == MD_ARRIVAL_RESTORED &&
		    !clock_parse(restored->backup, &saved_at))
			return c->created_at < saved_at && c->written_at > saved_at;
	}
	return false;
}

static void tell_later(struct inquiry *q, const struct md_volume *v, const struct md_volume_copy *c)
{
	const char *title = why_quote(q, md_volume_title(v));
	const char *node = why_quote(q, ref_of(q->s, c));
	struct finding *f = why_add(q, FINDING_WARNING, FOUND_VOLUME,
	                            "%s has later files of volume %s than the backup from which it was restored",
	                            c->hostname, md_volume_title(v));
	finding_mend(f,
	             "to go on with them, scale the service to 0 and run meshctl volume use %s %s. Otherwise save that "
	             "copy and remove it: meshctl volume backup --node %s %s FILE && meshctl volume rm --node %s %s",
	             title, node, node, title, node, title);
}

static void tell_parted(struct inquiry *q, const struct md_volume *v, const struct md_volume_copy *own)
{
	STORE_EACH(q->s, STORE_VOLUME, struct md_volume, outer) {
		const struct md_volume_copy *c = search_are_nested(v, outer) && path_below(v->path, outer->path)
		                                         ? md_volume_current(outer)
		                                         : NULL;
		if (!c || c->shared || ID_EQ(c->node, own->node) || !volume_tied_service(q->s, outer, c))
			continue;

		struct finding *f = why_add(
			q, FINDING_WARNING, FOUND_VOLUME,
			"its folder %s is on %s, but %s around it is on %s, so service %s does not see its files",
			v->path, own->hostname, outer->path, c->hostname, volume_tied_service(q->s, outer, c));
		finding_mend(f, "scale the service to 0, copy the files to that node, and choose them there");
		finding_command(f, "meshctl volume use %s %s", why_quote(q, v->path), why_quote(q, ref_of(q->s, c)));
		return;
	}
}

static void tell_waiting_moves(struct inquiry *q)
{
	STORE_EACH(q->s, STORE_MOVE, struct md_move, m)
		TASK_EACH(&q->running, t)
			if (md_move_open(m) && m->waits && ID_EQ(t->node, m->from) && move_takes(q->s, m, t))
				why_add(q, FINDING_INFO, FOUND_UPDATING,
				        "%s is to move to %s, but the move waits for %s", why_task_name(q, t),
				        store_node_name(q->s, m->to.s), m->waits);
}

/* A task that waits for a copy on an absent node advises to use the diverged one, which must not be removed then. */
static bool is_awaited_in_vain(const struct inquiry *q, const struct md_volume_copy *own)
{
	const struct md_node *n = store_get(q->s, STORE_NODE, own->node.s);
	return q->pending.len && (!n || md_node_absent(n));
}

static void of_data(struct inquiry *q)
{
	tell_waiting_moves(q);
	assess_replicas(q);
	if (md_spec_has_volumes(&q->service->spec.task))
		status_each(q->s, q->now, tell_status, q);

	STORE_EACH(q->s, STORE_VOLUME, struct md_volume, v) {
		if (v->path)
			tell_missing_folder(q, v);

		const struct md_volume_copy *own = md_volume_copy_of(v, q->service->spec.name);
		if (!own)
			continue;
		if (v->path && !own->shared)
			tell_parted(q, v, own);

		LIST_EACH(&v->copies, const struct md_volume_copy, c)
			if (is_later_than_restored(q->s, v, c))
				tell_later(q, v, c);
			else if (md_volume_copy_diverged(c) && !is_awaited_in_vain(q, own))
				tell_diverged(q, v, c);

		const struct md_volume_copy *ahead = md_volume_refusing(v);
		if (ahead)
			tell_ahead(q, v, ahead);
	}
}

const struct feature_findings volumes_findings = { .of_data = of_data, .of_cluster = of_cluster };
