/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/anonymous.h"

#include <sys/param.h>

#include "base/os/clock.h"
#include "base/text/path.h"
#include "control/features/volumes/copies/claim.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/store/restoring.h"
#include "control/model/labels/labels.h"

/* A node with a full disk cannot write the generation that it is asked for, but it has reported by then. */
#define ANSWER_WAIT_NS (15 * NS_PER_SEC)

/* ---- the volumes that slots keep ---- */

static const struct md_slot_volume *kept_at(const struct md_service *svc, uint64_t slot, const char *target)
{
	LIST_EACH(&svc->slot_volumes, const struct md_slot_volume, kept)
		if (kept->slot == slot && streq(kept->target, target))
			return kept;
	return NULL;
}

static struct md_service *edit_service(struct reconcile *rec)
{
	struct md_service *e = orch_edit_service(rec->orch, rec->svc->meta.id);
	rec->svc = e;

	/* This step has sorted the tasks by the volumes that the slots had before. */
	orch_dirty(rec->orch, e->meta.id);
	rec->orch->retry_waiting = true;
	return e;
}

static void keep(struct reconcile *rec, uint64_t slot, const char *target, const char *name)
{
	*LIST_ADD(&edit_service(rec)->slot_volumes) =
		(struct md_slot_volume){ .slot = slot, .target = xstrdup(target), .name = xstrdup(name) };
}

static void stop_keeping(struct reconcile *rec, size_t i)
{
	struct md_service *e = edit_service(rec);
	struct md_slot_volume *kept = &e->slot_volumes.v[i];

	free(kept->target);
	free(kept->name);
	e->slot_volumes.n--;
	memmove(kept, kept + 1, (e->slot_volumes.n - i) * sizeof(*kept));
}

/* ---- slots ---- */

static const struct slot *live_slot(const struct reconcile *rec, uint64_t num)
{
	VEC_EACH(&rec->slots, const struct slot, s)
		if (s->num == num && s->live)
			return s;
	return NULL;
}

/* Returns the number that the service's only slot has or will get, or 0 if there are several. */
static uint64_t only_slot(const struct reconcile *rec)
{
	if (!md_service_runs_alone(&rec->svc->spec) || md_anonymous_by_slot(&rec->svc->spec))
		return 0;

	uint64_t found = 0;
	VEC_EACH(&rec->slots, const struct slot, s) {
		if (s->live && found)
			return 0;
		if (s->live)
			found = s->num;
	}
	return found ?: 1;
}

/* Returns the slot's oldest task that runs on, or else the newest one that has started, or NULL. s may be NULL. */
static struct view *holder_of(const struct slot *s)
{
	struct view *newest = NULL;
	for (size_t i = 0; s && i < s->n; i++) {
		struct view *v = &s->v[i];
		if (v->deleted || v->t->desired_state >= MD_TASK_REMOVE || !v->t->status.container)
			continue;
		if (md_task_wanted(v->t) && !v->lost)
			return v;
		newest = v;
	}
	return newest;
}

/* ---- records ---- */

/* Returns the record that calls v an anonymous volume of the service, or NULL. v may be NULL. */
static const struct md_volume_user *record_of(const struct md_volume *v, const struct md_service *svc)
{
	for (size_t i = 0; v && i < v->users.n; i++)
		if (!v->users.v[i].source && streq(v->users.v[i].service, svc->spec.name))
			return &v->users.v[i];
	return NULL;
}

/* Adds the names of the volumes with such a record. Those that this step has stored are found by their tasks. */
static void list_recorded(const struct orch *orch, const struct md_service *svc, struct str_list *out)
{
	STORE_EACH(orch->s, STORE_VOLUME, struct md_volume, v)
		if (record_of(v, svc) && record_of(volume_get(orch->tx, v->name), svc))
			strs_add(out, v->name);
	if (!md_keeps_anonymous(&svc->spec))
		return;

	struct store_list tasks = store_tasks_of_service(orch->s, svc->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		LIST_EACH(&t->status.anonymous, const struct str_pair, mounted)
			if (record_of(volume_get(orch->tx, mounted->value), svc))
				strs_add_once(out, mounted->value);
	}
}

static void drop_record(struct md_volume *v, const struct md_service *svc)
{
	const struct md_volume_user *record = record_of(v, svc);
	if (!record)
		return;

	struct md_volume_user *u = &v->users.v[record - v->users.v];
	sch_clear(&md_volume_user_schema, u);
	v->users.n--;
	memmove(u, u + 1, (size_t)(v->users.v + v->users.n - u) * sizeof(*u));
}

/* The key of mounted is its path in the task, and the value is its name. */
static void record(struct reconcile *rec, uint64_t slot, const struct str_pair *mounted)
{
	const struct md_service *svc = rec->svc;
	const struct md_volume_user *known = record_of(volume_get(rec->orch->tx, mounted->value), svc);
	if (known && known->slot == slot && streq(known->id.s, svc->meta.id))
		return;

	struct md_volume *v = volume_edit(rec->orch->tx, mounted->value);
	drop_record(v, svc);

	struct md_volume_user *added = LIST_ADD(&v->users);
	*added = (struct md_volume_user){ .service = xstrdup(svc->spec.name),
		                          .stack = xstrdup(smap_get(&svc->spec.labels, MD_LABEL_STACK)),
		                          .target = xstrdup(mounted->key),
		                          .slot = slot };
	mesh_id_set(added->id.s, svc->meta.id);
}

/* A node watches an anonymous volume that has a generation, and deletes it only if nobody has written it. */
static void store_copy(struct store_tx *tx, const char *name, const struct md_node *node)
{
	struct md_volume *v = volume_edit(tx, name);
	struct md_volume_copy *c = volume_copy_add(v, node);
	c->anonymous = true;
	volume_restamp(tx, v, c);
}

/* Returns true if the managers did not know the volume. */
static bool note_volume(struct reconcile *rec, const struct slot *s, struct view *holder,
                        const struct str_pair *mounted)
{
	struct store_tx *tx = rec->orch->tx;
	const char *name = mounted->value;
	const struct md_slot_volume *kept = kept_at(rec->svc, s->num, mounted->key);
	if (kept ? !streq(kept->name, name) : path_is_scratch(mounted->key))
		return false;

	/* Managers and nodes before this level cannot tell written volumes, so a service that can sleep keeps all. */
	bool tells_writes =
		store_level(rec->orch->s) >= STORE_LEVEL_DATA && holder->node->description.level >= STORE_LEVEL_DATA;
	if (!tells_writes && !service_is(rec->svc, SERVICE_SLEEPS))
		return false;

	/* A command may have removed the volume of a task that has ended. */
	bool is_new = !volume_get(tx, name);
	if (is_new && smap_get(&holder->t->anonymous, mounted->key) && md_task_ended(holder->t))
		return false;
	if (is_new)
		store_copy(tx, name, holder->node);

	if (tells_writes) {
		record(rec, s->num, mounted);
	} else if (!kept) {
		keep(rec, s->num, mounted->key, name);
		volume_bind(tx, name, rec->svc->spec.name, holder->node);
	}

	/* Until the volume has its generation, the node would delete it with the task. */
	const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, name), holder->t->node.s);
	if (c && !c->on_disk)
		holder->kept = true;
	return is_new;
}

static bool note_volumes(struct reconcile *rec)
{
	const struct md_service_spec *spec = &rec->svc->spec;
	if (!md_keeps_anonymous(spec) || !(md_anonymous_by_slot(spec) || only_slot(rec)))
		return false;

	bool any_new = false;
	VEC_EACH(&rec->slots, const struct slot, s) {
		struct view *holder = holder_of(s);
		if (holder && holder->node)
			LIST_EACH(&holder->t->status.anonymous, const struct str_pair, mounted)
				any_new |= note_volume(rec, s, holder, mounted);
	}
	return any_new;
}

/* ---- whether a volume is written ---- */

/* A node cannot look into the volume of a plugin. */
static bool is_written(const struct md_volume_copy *c)
{
	return c && (c->written || c->driver || c->services.n);
}

/* A report may be ten seconds old, so a task starts without the volume only after its node has looked again. */
struct question {
	bool is_open;
	int64_t since;    /* The node must look after this time. */
	int64_t deadline; /* The task does not wait beyond this time. */
};

/* Returns when the last task with the volume has ended, or 0 if that is not known. */
static int64_t ended_at(const struct orch *orch, const struct md_service *svc, const char *name)
{
	struct store_list tasks = store_tasks_of_service(orch->s, svc->meta.id);
	for (size_t i = tasks.n; i-- > 0;) {
		const struct md_task *t = store_tx_get(orch->tx, STORE_TASK, ((const struct md_meta *)tasks.v[i])->id);
		if (t && md_task_mounts(t, name, MD_MOUNTS_ALL))
			return md_task_ended(t) ? t->meta.updated_at : 0;
	}
	return 0;
}

/* A generation is later than the leader's time in milliseconds when it was given. */
static uint64_t generation_at(int64_t time)
{
	return (uint64_t)MAX(time, 0) / NS_PER_MS;
}

static bool can_be_asked(const struct orch *orch, const struct md_volume_copy *c)
{
	return c && !c->shared && !c->missing && claim_can_check(claim_node(orch->tx, c->node.s));
}

/* next is the task that would start without the volume, or NULL. */
static struct question question_about(const struct orch *orch, const struct md_service *svc, const struct md_volume *v,
                                      const struct md_task *next)
{
	const struct md_volume_copy *c = md_volume_current(v);
	if (!can_be_asked(orch, c))
		return (struct question){ 0 };

	int64_t created_at = next ? next->meta.created_at : 0;
	int64_t since = ended_at(orch, svc, v->name) ?: created_at;
	return (struct question){ .is_open = since && c->on_disk <= generation_at(since),
		                  .since = since,
		                  .deadline = MAX(since, created_at) + ANSWER_WAIT_NS };
}

/* Returns the slot's task that has yet to start, or NULL. s may be NULL. */
static const struct md_task *next_of(const struct slot *s)
{
	if (!s || !s->last || !md_task_wanted(s->last->t))
		return NULL;

	const struct md_task *t = s->last->t;
	return ID_EMPTY(t->node) || t->desired_state < MD_TASK_RUNNING ? t : NULL;
}

/* A node reports when it has written a new generation. */
static void look_after(struct orch *orch, const struct md_volume *v, int64_t since)
{
	if (md_volume_current(v)->generation > generation_at(since))
		return;

	struct md_volume *e = volume_edit(orch->tx, v->name);
	struct md_volume_copy *c = volume_copy_edit(e, md_volume_current(e)->node.s);
	c->generation = MAX(volume_next_generation(orch->tx, e), generation_at(since) + 1);
}

static void ask_node(struct reconcile *rec, const struct md_volume *v, const struct md_task *next)
{
	struct orch *orch = rec->orch;
	const struct question q = question_about(orch, rec->svc, v, next);
	if (!q.is_open)
		return;

	if (next && orch->now < q.deadline)
		wake_at(rec, q.deadline);
	else if (next && ID_EMPTY(next->node))
		orch->retry_waiting = true;
	look_after(orch, v, q.since);
}

/* ---- a step ---- */

static void adopt(struct reconcile *rec, const struct md_volume *v, uint64_t slot)
{
	const struct md_volume_copy *c = md_volume_current(v);
	const struct md_node *node = claim_node(rec->orch->tx, c->node.s);

	keep(rec, slot, record_of(v, rec->svc)->target, v->name);
	if (node && !strs_has(&c->services, rec->svc->spec.name))
		volume_bind(rec->orch->tx, v->name, rec->svc->spec.name, node);
}

/* A volume with data stays in the list. So does one that its node reports as written later. */
static void release(struct reconcile *rec, const char *name)
{
	struct md_volume *v = volume_edit(rec->orch->tx, name);
	drop_record(v, rec->svc);
	if (v->copies.n != 1 || is_written(v->copies.v) || v->copies.v->role != COPY_CURRENT)
		return;

	node_id node = v->copies.v->node;
	volume_copy_drop(rec->orch->tx, v, node.s);
}

/* The service was scaled up. Its single replica may have written the volume since the last report. */
static void release_after_look(struct reconcile *rec, const char *name)
{
	const struct md_volume *v = volume_get(rec->orch->tx, name);
	const struct md_volume_copy *c = md_volume_current(v);
	int64_t changed_at = rec->svc->meta.updated_at;

	if (can_be_asked(rec->orch, c) && c->on_disk <= generation_at(changed_at))
		look_after(rec->orch, v, changed_at);
	else
		release(rec, name);
}

static void review_record(struct reconcile *rec, const char *name)
{
	const struct md_volume *v = volume_get(rec->orch->tx, name);
	const struct md_volume_user *u = record_of(v, rec->svc);
	uint64_t slot = only_slot(rec) ?: u->slot;
	const struct slot *s = live_slot(rec, slot);
	const struct view *holder = holder_of(s);
	bool has_successor = holder && !streq(smap_get(&holder->t->status.anonymous, u->target), name);

	if (md_service_keeps(rec->svc, name)) {
		/* The record says what the service has had last. The slot keeps the volume for a rollback. */
		if (has_successor && task_up(holder->t) && md_spec_covers(&holder->t->spec, u->target))
			release(rec, name);
		return;
	}

	bool is_taken = kept_at(rec->svc, slot, u->target);
	if (!is_taken && is_written(md_volume_current(v)))
		adopt(rec, v, slot);
	else if (is_taken || has_successor)
		release(rec, name);
	else if (!md_keeps_anonymous(&rec->svc->spec))
		release_after_look(rec, name);
	else
		ask_node(rec, v, next_of(s));
}

/* A volume leaves its slot when a command has removed it. That of a single replica follows it to another slot. */
static void review_kept(struct reconcile *rec)
{
	uint64_t only = only_slot(rec);
	for (size_t i = rec->svc->slot_volumes.n; i-- > 0;) {
		const struct md_slot_volume *kept = &rec->svc->slot_volumes.v[i];
		if (!volume_get(rec->orch->tx, kept->name) && !restoring_holds(rec->orch->s, kept->name))
			stop_keeping(rec, i);
		else if (only && !kept_at(rec->svc, only, kept->target))
			edit_service(rec)->slot_volumes.v[i].slot = only;
	}
}

static void unbind(struct store_tx *tx, const char *name, const char *service)
{
	const struct md_volume_copy *bound = md_volume_copy_of(volume_get(tx, name), service);
	if (!bound)
		return;

	node_id node = bound->node;
	struct md_volume *v = volume_edit(tx, name);
	struct md_volume_copy *c = volume_copy_edit(v, node.s);
	(void)volume_unbind(c, service);
	volume_restamp(tx, v, c);
}

/* The service's labels say that its files are no data. */
static void give_up_all(struct reconcile *rec)
{
	CLEAN_STRS struct str_list names = { 0 };
	list_recorded(rec->orch, rec->svc, &names);
	for (size_t i = 0; i < names.n; i++)
		release(rec, names.v[i]);

	for (size_t i = rec->svc->slot_volumes.n; i-- > 0;) {
		unbind(rec->orch->tx, rec->svc->slot_volumes.v[i].name, rec->svc->spec.name);
		stop_keeping(rec, i);
	}
}

bool anonymous_reconcile(struct reconcile *rec)
{
	if (md_labels_replaceable(&rec->svc->spec.labels)) {
		give_up_all(rec);
		return false;
	}

	review_kept(rec);
	bool any_new = note_volumes(rec);

	CLEAN_STRS struct str_list names = { 0 };
	list_recorded(rec->orch, rec->svc, &names);
	for (size_t i = 0; i < names.n; i++)
		review_record(rec, names.v[i]);
	return any_new;
}

static bool has_news(const struct md_volume *was, const struct md_volume *is)
{
	LIST_EACH(&is->copies, const struct md_volume_copy, c) {
		const struct md_volume_copy *before = md_volume_copy_on(was, c->node.s);
		if (!before || before->on_disk != c->on_disk || is_written(before) != is_written(c))
			return true;
	}
	return false;
}

void anonymous_on_volume(struct orch *orch, const struct md_volume *was, const struct md_volume *is)
{
	if (is && !has_news(was, is))
		return;

	LIST_EACH(&(is ?: was)->users, const struct md_volume_user, u) {
		const struct md_service *svc = u->source ? NULL : store_by_name(orch->s, STORE_SERVICE, u->service);
		if (svc)
			orch_dirty(orch, svc->meta.id);
	}
}

/* ---- tasks ---- */

static bool is_for(const struct md_slot_volume *kept, const struct md_task *t)
{
	return kept->slot == t->slot && !md_spec_covers(&t->spec, kept->target);
}

void anonymous_hand_over(const struct md_service *svc, struct md_task *t)
{
	LIST_EACH(&svc->slot_volumes, const struct md_slot_volume, kept)
		if (is_for(kept, t))
			smap_set(&t->anonymous, kept->target, kept->name);
}

bool anonymous_undecided(const struct orch *orch, const struct md_service *svc, const struct md_task *t)
{
	if (*t->move || t->status.container || !md_keeps_anonymous(&svc->spec))
		return false;

	CLEAN_STRS struct str_list names = { 0 };
	list_recorded(orch, svc, &names);
	for (size_t i = 0; i < names.n; i++) {
		const struct md_volume *v = volume_get(orch->tx, names.v[i]);
		const struct md_volume_user *u = record_of(v, svc);
		bool of_another_slot = md_anonymous_by_slot(&svc->spec) && u->slot != t->slot;
		if (of_another_slot || md_service_keeps(svc, v->name) || kept_at(svc, t->slot, u->target))
			continue;

		/* The next step gives a written volume to the slot. */
		if (is_written(md_volume_current(v)))
			return true;

		const struct question q = question_about(orch, svc, v, t);
		if (q.is_open && orch->now < q.deadline)
			return true;
	}
	return false;
}

bool anonymous_lacks(const struct md_service *svc, const struct md_task *t)
{
	LIST_EACH(&svc->slot_volumes, const struct md_slot_volume, kept) {
		if (!is_for(kept, t) || streq(smap_get(&t->anonymous, kept->target), kept->name))
			continue;

		/* A task that has started without any volume there runs on. */
		const char *mounted = smap_get(&t->status.anonymous, kept->target);
		if (mounted ? !streq(mounted, kept->name) : !t->status.container)
			return true;
	}
	return false;
}
