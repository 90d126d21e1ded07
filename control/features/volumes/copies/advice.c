/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/advice.h"

#include <sys/param.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/spec/folders.h"
#include "control/findings/finding.h"
#include "control/model/nodes/reboot.h"
#include "control/model/objects/cluster.h"
#include "control/model/volumes/backup.h"

#define HOLDERS_NAMED_MAX 4

static void put_titles(struct buf *b, const struct store_tx *tx, const struct str_list *volumes, const char *between)
{
	for (size_t i = 0; i < volumes->n; i++)
		buf_printf(b, "%s%s", i ? between : "", volume_word(tx, volumes->v[i]));
}

static bool advise_backup(struct volume_wait *w, const struct store_tx *tx, const char *name)
{
	int64_t saved_at = md_backup_time(store_tx_get(tx, STORE_BACKUP, MD_BACKUP_ID), name);
	char time[CLOCK_TEXT_MAX];
	if (!saved_at)
		return false;

	buf_printf(volume_wait_advice(w),
	           "go on with its backup of %.10s: meshctl backup restore --repository REPOSITORY --env-file FILE "
	           "--volume %s",
	           clock_format(saved_at, time), volume_word(tx, name));
	return true;
}

static void advise_forget(struct volume_wait *w, const char *titles)
{
	buf_printf(volume_wait_advice(w), "start empty: meshctl volume forget %s", titles);
	w->parts.advises_forget = true;
}

/* Says why the standby does not take over by itself, if its labels ask for that. */
static void put_no_failover(struct buf *b, const struct md_volume *v)
{
	const struct md_volume_copy *c = md_volume_current(v);
	if (c && c->no_failover)
		buf_printf(b, ". Its standby does not take over: %s", c->no_failover);
}

/* Advises the later one of the volume's standby and its backup. Returns false if it has neither. */
static bool advise_other_copy(struct volume_wait *w, const struct store_tx *tx, const char *name)
{
	const struct md_volume_copy *c = md_volume_standby(volume_get(tx, name));
	if (!c || c->taken_at < md_backup_time(store_tx_get(tx, STORE_BACKUP, MD_BACKUP_ID), name))
		return advise_backup(w, tx, name);

	buf_printf(volume_wait_advice(w), "go on with the standby: meshctl volume use %s %s", name,
	           store_node_ref(store_tx_base(tx), c->node.s, c->hostname));
	return true;
}

/* A diverged copy may be the latest one, as that of a machine that has joined again under a new node id is. */
static void advise_diverged(struct volume_wait *w, const struct store_tx *tx, const char *name)
{
	const struct md_volume *v = volume_get(tx, name);
	if (!v)
		return;

	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (md_volume_copy_diverged(c) && !c->empty && claim_node(tx, c->node.s))
			buf_printf(volume_wait_advice(w), "go on with the copy that %s has: meshctl volume use %s %s",
			           c->hostname, volume_word(tx, name),
			           store_node_ref(store_tx_base(tx), c->node.s, c->hostname));
}

/* Advises how to go on without the node. It offers to give up only volumes without a standby or a backup. */
static void advise_without_node(struct volume_wait *w, const struct store_tx *tx, const struct volume_plan *p)
{
	CLEAN_STRS struct str_list lost = { 0 };
	for (size_t i = 0; i < p->volumes.n; i++) {
		advise_diverged(w, tx, p->volumes.v[i]);
		if (!advise_other_copy(w, tx, p->volumes.v[i]))
			strs_add(&lost, p->volumes.v[i]);
	}
	if (!lost.n)
		return;

	CLEAN_BUF struct buf titles = { 0 };
	put_titles(&titles, tx, &lost, " ");
	advise_forget(w, buf_str(&titles));
	if (p->from)
		buf_printf(&w->text, " --from %s", p->from);
}

/* The answer is of no use for a disk that is not mounted. */
static void advise_following(struct volume_wait *w, const struct store_tx *tx, const struct md_volume *v)
{
	const struct md_volume_copy *c = md_volume_current(v);
	CLEAN_STRS struct str_list mounts = { 0 };
	volume_guarded_mounts(store_tx_base(tx), v, &mounts);
	if (!c || !c->deleted || !mounts.n)
		return;

	buf_puts(volume_wait_advice(w), "follow the file from now on, as suits code: meshctl volume forget");
	for (size_t i = 0; i < mounts.n; i++) {
		CLEAN_FREE char *word = finding_quote(mounts.v[i]);
		buf_printf(&w->text, " %s", word);
	}
}

static struct volume_wait why_folder_missing(const struct store_tx *tx, const struct md_volume *v, const char *host)
{
	struct volume_wait w = { 0 };
	buf_printf(&w.text,
	           MD_FOLDER_WAITS
	           " %s, which is missing from %s: it was renamed, replaced or deleted, or its disk is not mounted",
	           v->path, host);
	buf_puts(volume_wait_advice(&w), "go on: put it back, or deploy from where it is now");
	(void)advise_backup(&w, tx, v->name);
	advise_following(&w, tx, v);

	/* Only the owner knows whether the files at the path are a copy of the data. */
	buf_printf(volume_wait_advice(&w), "go on with what is at that path now: meshctl volume use %s %s", v->path,
	           host);
	return w;
}

struct volume_wait advice_missing(const struct store_tx *tx, const char *name, const char *host)
{
	const struct md_volume *v = volume_get(tx, name);
	if (v->path)
		return why_folder_missing(tx, v, host);

	struct volume_wait w = { 0 };
	buf_printf(&w.text, MD_VOLUME_WAITS " %s, which is missing from the disk of %s", name, host);
	put_no_failover(&w.text, v);

	buf_puts(volume_wait_advice(&w), "go on: mount that disk");
	if (store_cluster(store_tx_base(tx))->epochs.n)
		buf_puts(&w.text, ", or let a machine that got the volume after the swarm's backup join again");
	if (!advise_other_copy(&w, tx, name))
		advise_forget(&w, name);
	return w;
}

struct volume_wait advice_moved(const struct md_service *svc, const struct md_mount *m, const struct md_volume *moved)
{
	struct volume_wait w = { 0 };
	buf_printf(&w.text, MD_FOLDER_WAITS " %s, which has moved to %s", m->source, moved->path);
	buf_printf(volume_wait_advice(&w), "go on: meshctl service update --mount-add type=bind,src=%s,dst=%s%s %s",
	           moved->path, m->target, m->read_only ? ",ro" : "", svc->spec.name);
	return w;
}

struct volume_wait advice_recalled(const char *name, const char *host, const struct md_volume_copy *heir)
{
	struct volume_wait w = { 0 };
	buf_printf(&w.text, MD_VOLUME_WAITS " %s on %s, until %s has said whether a task has run on its standby", name,
	           host, heir->hostname);
	buf_printf(volume_wait_advice(&w), "go on without that: meshctl volume use %s %s", name, host);
	return w;
}

struct volume_wait advice_behind(const char *name, const char *host, const struct md_volume_copy *ahead)
{
	struct volume_wait w = { 0 };
	buf_printf(&w.text,
	           MD_VOLUME_WAITS " %s: the disk of %s was set back or emptied, and the standby on %s has later files",
	           name, host, ahead->hostname);
	buf_printf(volume_wait_advice(&w), "go on with those: meshctl volume use %s %s", name, ahead->hostname);
	buf_printf(volume_wait_advice(&w), "go on without them: meshctl volume use %s %s", name, host);
	return w;
}

static struct volume_wait why_no_takeover(const struct volume_plan *p, const struct store_tx *tx, const char *refusal)
{
	const struct md_volume *v = volume_get(tx, p->volumes.v[0]);
	const struct md_volume_copy *lost = md_volume_current(v);
	const struct md_node *n = claim_node(tx, p->node.s);
	const struct md_node *home = lost ? claim_node(tx, lost->node.s) : NULL;
	const char *shutdown = home ? md_node_shutdown(home) : NULL;
	const char *lost_host = lost ? lost->hostname : "a node";

	struct volume_wait w = { 0 };
	buf_printf(&w.text, MD_VOLUME_WAITS " %s on %s, which %s. Its standby does not take over: %s ", v->name,
	           lost_host, shutdown ?: "is down", p->hostname);
	if (!n || n->status.state != MD_NODE_READY)
		buf_puts(&w.text, "is down too");
	else if (md_node_available(n) != MD_AVAIL_ACTIVE)
		buf_printf(&w.text, "has the availability %s", md_availability_names.names[md_node_available(n)]);
	else
		buf_printf(&w.text, "does not take the task: %s", refusal);

	buf_printf(volume_wait_advice(&w),
	           "go on with the standby: let %s take the task, or meshctl volume use %s %s and then meshctl "
	           "volume move %s NODE",
	           p->hostname, v->name, p->hostname, v->name);
	return w;
}

static void put_node_state(struct buf *b, const struct md_node *n, const char *refusal)
{
	if (!n)
		buf_puts(b, "was removed");
	else if (n->status.state != MD_NODE_READY)
		buf_puts(b, "is down");
	else if (n->spec.availability != MD_AVAIL_ACTIVE)
		buf_printf(b, "is %s", n->spec.availability == MD_AVAIL_DRAIN ? "drained" : "paused");
	else
		buf_printf(b, "does not take the task: %s", refusal);
}

static void put_advice(struct volume_wait *w, const struct volume_plan *p, const struct store_tx *tx,
                       const struct md_node *n)
{
	if (n && n->status.state == MD_NODE_READY) {
		buf_printf(volume_wait_advice(w), "take the data elsewhere: meshctl volume move %s NODE",
		           volume_word(tx, p->volumes.v[0]));
		if (p->replicas_of)
			buf_printf(volume_wait_advice(w),
			           "give each node its own files: meshctl service update --label-add "
			           "mesh.strategy=spread %s",
			           p->replicas_of);
	} else {
		put_no_failover(&w->text, volume_get(tx, p->volumes.v[0]));
		advise_without_node(w, tx, p);
	}
}

struct volume_wait volume_plan_why(const struct volume_plan *p, const struct store_tx *tx, const char *refusal)
{
	if (p->takeover)
		return why_no_takeover(p, tx, refusal);

	struct volume_wait w = { 0 };
	const char *waits = folder_is_name(p->volumes.v[0]) ? MD_FOLDER_WAITS : MD_VOLUME_WAITS;
	buf_printf(&w.text, "%s%s ", waits, p->volumes.n > 1 ? "s" : "");
	put_titles(&w.text, tx, &p->volumes, ", ");
	buf_printf(&w.text, " on %s, which ", p->hostname);

	const struct md_node *n = claim_node(tx, p->node.s);
	if (n && md_node_shutdown(n)) {
		/* The node's data is expected back, so the advice gives nothing up. */
		buf_puts(&w.text, md_node_shutdown(n));
		put_no_failover(&w.text, volume_get(tx, p->volumes.v[0]));
		buf_puts(volume_wait_advice(&w), "go on: let that machine boot");
	} else {
		put_node_state(&w.text, n, refusal);
		put_advice(&w, p, tx, n);
	}
	return w;
}

static struct volume_wait why_taken(const struct store_tx *tx, const char *volume)
{
	const struct md_volume *v = volume_get(tx, volume);
	struct volume_wait w = { 0 };
	buf_printf(&w.text, "%s %s: other members have their files in it on each node that is left",
	           v->path ? MD_FOLDER_WAITS : MD_VOLUME_WAITS, md_volume_title(v));
	struct buf *advice = volume_wait_advice(&w);
	buf_puts(advice, "go on: add a node");
	if (v->path)
		buf_puts(advice, ", or mount it read-only if the members only read it");

	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->role != COPY_CURRENT && claim_node(tx, c->node.s)) {
			const char *host = claim_hostname(tx, v, c->node.s);
			buf_printf(advice,
			           ", or save and delete the old copy on %s: "
			           "meshctl volume backup --node %s %s FILE && meshctl volume rm --node %s %s",
			           host, host, md_volume_title(v), host, md_volume_title(v));
			break;
		}
	return w;
}

struct volume_wait volume_plan_why_avoided(const struct volume_plan *p, const struct store_tx *tx, const char *refusal)
{
	if (p->taken)
		return why_taken(tx, p->taken);

	const char *host = claim_hostname(tx, volume_get(tx, p->old), p->avoid.v[0]);
	const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, p->old), p->avoid.v[0]);
	if (c && c->missing)
		return advice_missing(tx, p->old, host);

	struct volume_wait w = { 0 };
	const char *title = volume_word(tx, p->old);
	buf_printf(&w.text, MD_VOLUME_WAITS " %s: %s has an old copy, and of the others there is %s", title, host,
	           refusal);
	buf_printf(volume_wait_advice(&w), "go on with that copy: meshctl volume use %s %s", title, host);
	return w;
}

struct volume_wait advice_apart(const struct volume_plan *p, const struct claimed_volume *cv, const char *node)
{
	const char *name = volume_word(cv->tx, cv->name);
	const char *host = claim_hostname(cv->tx, cv->v, node);
	const char *other = volume_word(cv->tx, p->volumes.v[0]);
	const struct md_volume_copy *here = md_volume_copy_on(cv->v, p->node.s);
	const struct md_volume_copy *there = md_volume_copy_on(volume_get(cv->tx, p->volumes.v[0]), node);
	struct volume_wait w = { 0 };

	buf_printf(&w.text, MD_VOLUME_WAITS " %s: it is on %s, but volume %s is on %s", name, host, other, p->hostname);
	/* If the user has failed over only one of the two, a move would join files of two moments. */
	if (here && here->role == COPY_STANDBY)
		buf_printf(volume_wait_advice(&w), "go on with its standby there: meshctl volume use %s %s", name,
		           p->hostname);
	else if (there && there->role == COPY_STANDBY)
		buf_printf(volume_wait_advice(&w), "go on with the standby of %s: meshctl volume use %s %s", other,
		           other, host);
	else if (claim_can_check(claim_node(cv->tx, node)))
		buf_printf(volume_wait_advice(&w), "bring them together: meshctl volume move %s %s", name, p->hostname);
	else if (!advise_other_copy(&w, cv->tx, cv->name))
		advise_forget(&w, name);
	return w;
}

struct volume_wait advice_gone(const struct claimed_volume *cv, const struct md_volume_copy *old)
{
	const char *ref = store_node_ref(store_tx_base(cv->tx), old->node.s, old->hostname);
	struct volume_wait w = { 0 };

	const char *title = md_volume_title(cv->v);
	buf_printf(&w.text, MD_VOLUME_WAITS " %s: the copy in use is gone, and %s has an old one", title,
	           old->hostname);
	buf_printf(volume_wait_advice(&w), "go on with that: meshctl volume use %s %s", title, ref);
	(void)advise_backup(&w, cv->tx, cv->name);
	return w;
}

struct volume_wait advice_former_members(const struct claimed_volume *cv, const struct former_copies *former)
{
	struct volume_wait w = { 0 };
	buf_printf(&w.text, "%s %s: several removed services had a member %llu: ",
	           cv->v->path ? MD_FOLDER_WAITS : MD_VOLUME_WAITS, md_volume_title(cv->v),
	           (unsigned long long)cv->claim->task->slot);
	VEC_EACH(former, const struct former_copy, f)
		buf_printf(&w.text, "%s%s on %s", f == former->data ? "" : ", ", f->service,
		           claim_hostname(cv->tx, cv->v, f->copy->node.s));

	buf_puts(volume_wait_advice(&w), "go on with the files of one of them: give this service its name");
	return w;
}

struct volume_wait advice_unknown(const char *name, const struct str_list *hosts)
{
	struct volume_wait w = { 0 };
	buf_printf(&w.text, MD_VOLUME_WAITS " %s: it may be on a node that is down or not upgraded (", name);
	strs_put(&w.text, hosts, ", ");
	buf_printf(&w.text, "). If you know where: meshctl volume use %s NODE", name);
	advise_forget(&w, name);
	return w;
}

struct volume_wait advice_restored(const struct claimed_volume *cv, const struct md_node *late, const char *home)
{
	const char *ref = store_node_ref(store_tx_base(cv->tx), late->meta.id, NULL);
	const char *verb = home ? "use" : "forget";
	const char *operand = home ? " NODE" : "";

	struct volume_wait w = { .parts.advises_forget = !home };
	buf_printf(&w.text,
	           MD_VOLUME_WAITS
	           " %s: the swarm was restored, and %s, which may have a later copy, has not reported since",
	           volume_word(cv->tx, cv->name), md_node_name(late));
	buf_printf(volume_wait_advice(&w), "go on without that node: meshctl node rm %s, or meshctl volume %s %s%s",
	           ref, verb, volume_word(cv->tx, cv->name), operand);
	return w;
}

static void put_holder(struct buf *b, const char *host, const struct advice_holder *h)
{
	char time[CLOCK_TEXT_MAX];
	buf_puts(b, host);
	if (h->size >= 0 && h->changed_at)
		buf_printf(b, " (%lld bytes, changed %.19sZ)", (long long)h->size, clock_format(h->changed_at, time));
}

/* volume use would take the other copies from the services and members that have them. */
static bool any_is_used(const struct store *s, const struct md_volume *v)
{
	size_t in_use = 0;
	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		if (volume_is_bound(s, c) || volume_wanted_user(s, v->name, c->node.s))
			return true;
		if (md_volume_copy_in_use(c))
			in_use++;
	}
	return in_use > 1;
}

struct volume_wait advice_several(const struct store_tx *tx, const struct md_volume *v, const char *service,
                                  const struct advice_holders *holders)
{
	const struct store *s = store_tx_base(tx);
	size_t named = MIN(holders->len, HOLDERS_NAMED_MAX);
	struct volume_wait w = { 0 };

	buf_printf(&w.text, "%s %s: several nodes have files for it: ", v->path ? MD_FOLDER_WAITS : MD_VOLUME_WAITS,
	           md_volume_title(v));
	for (size_t i = 0; i < named; i++) {
		buf_puts(&w.text, i ? ", " : "");
		put_holder(&w.text, claim_hostname(tx, v, holders->data[i].node), &holders->data[i]);
	}
	if (holders->len > named)
		buf_printf(&w.text, ", and %zu more", holders->len - named);

	bool is_used = any_is_used(s, v);
	for (size_t i = 0; i < named; i++) {
		const char *node = holders->data[i].node;
		const char *host = claim_hostname(tx, v, node);
		struct buf *advice = volume_wait_advice(&w);

		buf_printf(advice, "go on with those of %s: ", host);
		if (is_used)
			buf_printf(advice, "meshctl service update --constraint-add node.hostname==%s %s", host,
			           service);
		else
			buf_printf(advice, "meshctl volume use %s %s", md_volume_title(v),
			           store_node_ref(s, node, host));
	}
	return w;
}
