/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What operators ask of any manager, as the API does: the store is brought up to date first, then a transaction is committed.
 * One object, the register, is written and read all the time: its labels are the numbers of the writes that took effect.
 */
#pragma once

#include "control/manager/swarm/members.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"
#include "tests/sim/truth.h"

#define REGISTER "register00000000000000000"

enum order_kind { READ, WRITE, TOUCH, SERVICE, SCALE, UPDATE, REMOVE, ROLE, AVAILABILITY };
struct order {
	struct daemon *d;
	enum order_kind kind;
	unsigned number;
	uint64_t floor; /* what anybody knew of the register when this was asked */
	bool over;
};
static struct {
	struct VEC(struct order *) all;
	struct map outcome; /* number of a write -> enum order_outcome */
	uint64_t known;     /* newest revision of the register that an answer has shown */
	unsigned services;
	size_t reads, writes, refused;
	bool keep_roles; /* a demotion could leave those with a whole log without a majority */
} orders;
enum order_outcome { UNKNOWN, TAKEN, REFUSED };

static struct store *store_of(const struct order *o)
{
	return o->d->m.manager ? manager_store(o->d->m.manager) : NULL;
}

/* What o was told is at least what was known before it was asked. */
static void answered(struct order *o)
{
	const struct md_config *c = store_get(store_of(o), STORE_CONFIG, REGISTER);
	uint64_t rev = c ? c->meta.rev : 0;
	CHECK(rev >= o->floor, "an answer shows the register of %llu, an earlier one showed that of %llu",
	      (unsigned long long)rev, (unsigned long long)o->floor);
	if (rev > orders.known)
		orders.known = rev;
}

static void on_written(void *arg, int code, const char *, const struct mesh_err *err)
{
	struct order *o = arg;
	char key[16];
	o->over = true;
	if (o->d->p.dead)
		return;
	bool refused = code && !strstr(mesh_err_text(err, code), "may still take effect");
	tell("order %u: %s", o->number, code ? mesh_err_text(err, code) : "done");
	if (!code)
		answered(o);
	orders.refused += refused;
	snprintf(key, sizeof(key), "%u", o->number);
	if (o->kind == WRITE)
		(void)map_put(&orders.outcome, key, (void *)(uintptr_t)(refused ? REFUSED : code ? UNKNOWN : TAKEN));
	orders.writes += o->kind == WRITE && !code;
}

/* ---- what is written ---- */

static const void *any(const struct store *s, enum store_kind kind)
{
	struct store_list l = store_all(s, kind);
	return l.n ? l.v[below(l.n)] : NULL;
}

static void new_service(struct store_tx *tx)
{
	char id[MESH_ID_LEN + 1], name[16];
	mesh_id_make(&sim.rng, id);
	struct md_service *s = store_tx_create(tx, STORE_SERVICE, id);
	const struct md_network *blue = store_by_name(store_tx_base(tx), STORE_NETWORK, "blue");
	snprintf(name, sizeof(name), "s%u", ++orders.services);
	str_set(&s->spec.name, name);
	s->spec.task.container = sch_new(&md_container_spec_schema);
	str_set(&s->spec.task.container->image, "bb:1");
	if (chance(60)) {
		s->spec.endpoint = sch_new(&md_endpoint_spec_schema);
		LIST_ADD(&s->spec.endpoint->ports)->target = 80;
		s->spec.endpoint->ports.v[0].mode = MD_PUBLISH_INGRESS;
	}
	if (blue && chance(60))
		LIST_ADD(&s->spec.task.networks)->target = xstrdup(blue->meta.id);
	md_service_spec_defaults(&s->spec);
	s->spec.mode.replicated->replicas = (struct opt_u64){ true, 1 + below(5) };
	s->spec.update->order = chance(50) ? MD_ORDER_START_FIRST : MD_ORDER_STOP_FIRST;
	s->spec.update->failure_action = MD_FAILURE_CONTINUE;
	s->spec.update->monitor = SEC;
	s->spec.task.restart->delay = (struct opt_i64){ true, SEC };
}

static void update(struct store_tx *tx, const struct md_service *old, unsigned number)
{
	struct md_service *s = store_tx_edit(tx, STORE_SERVICE, old->meta.id);
	char image[24];
	sch_free(&md_service_spec_schema, s->previous_spec);
	s->previous_spec = sch_dup(&md_service_spec_schema, &s->spec);
	snprintf(image, sizeof(image), "bb:%u", number);
	str_set(&s->spec.task.container->image, image);
	store_tx_touch_version(tx, s);
}

static void change_role(struct store_tx *tx, const struct md_node *old)
{
	bool manages = old->spec.role == MD_ROLE_MANAGER;
	if (manages && members_may_go(store_tx_base(tx), old, NULL))
		return;
	struct md_node *n = store_tx_edit(tx, STORE_NODE, old->meta.id);
	n->spec.role = manages ? MD_ROLE_WORKER : MD_ROLE_MANAGER;
	tell("%s is to be a %s", old->description.hostname, manages ? "worker" : "manager");
	store_tx_touch_version(tx, n);
}

static void write_order(struct order *o, struct store_tx *tx)
{
	const struct store *s = store_tx_base(tx);
	const void *service = any(s, STORE_SERVICE), *node = any(s, STORE_NODE);
	char key[16];
	snprintf(key, sizeof(key), "%u", o->number);
	if (o->kind == TOUCH) {
		store_tx_touch_version(tx, store_tx_edit(tx, STORE_CONFIG, REGISTER));
	} else if (o->kind == WRITE) {
		struct md_config *c = store_tx_edit(tx, STORE_CONFIG, REGISTER);
		smap_set(&c->spec.labels, key, "");
		store_tx_touch_version(tx, c);
	} else if (o->kind == SERVICE && store_count(s, STORE_SERVICE) < 5) {
		new_service(tx);
	} else if (o->kind == SCALE && service) {
		struct md_service *v = store_tx_edit(tx, STORE_SERVICE, ((const struct md_meta *)service)->id);
		v->spec.mode.replicated->replicas.v = below(6);
		store_tx_touch_version(tx, v);
	} else if (o->kind == UPDATE && service) {
		update(tx, service, o->number);
	} else if (o->kind == REMOVE && store_count(s, STORE_SERVICE) > 2) {
		store_tx_delete(tx, STORE_SERVICE, ((const struct md_meta *)service)->id);
	} else if (o->kind == ROLE && !orders.keep_roles) {
		change_role(tx, node);
	} else if (o->kind == AVAILABILITY) {
		struct md_node *n = store_tx_edit(tx, STORE_NODE, ((const struct md_meta *)node)->id);
		/* One always takes tasks. */
		bool first = streq(n->meta.id, machines[0].id.peer.node.s);
		n->spec.availability = chance(70) || first ? MD_AVAIL_ACTIVE : MD_AVAIL_DRAIN;
		store_tx_touch_version(tx, n);
	}
}

static void on_current(void *arg, int code, const char *, const struct mesh_err *)
{
	struct order *o = arg;
	if (code || o->d->p.dead || !store_of(o) || !store_cluster(store_of(o))) {
		o->over = true;
		return;
	}
	answered(o);
	orders.reads++;
	struct store_tx *tx = store_tx_new(store_of(o), clock_wall_ns());
	if (o->kind != READ)
		write_order(o, tx);
	o->over = !store_tx_changes(tx);
	if (o->over)
		store_tx_free(tx);
	else
		manager_commit(o->d->m.manager, tx, on_written, o);
}

/* ---- who asks whom ---- */

/* NULL: it is no manager, or does not run. */
static struct order *ask(struct machine *mc, enum order_kind kind)
{
	struct daemon *d = mc->d;
	if (!d || !d->m.manager || d->p.stopped_until > sim.now)
		return NULL;
	struct order *o = keep(XNEW(struct order));
	*o = (struct order){ .d = d, .kind = kind, .number = (unsigned)orders.all.len + 1, .floor = orders.known };
	vec_push(&orders.all, o);
	sim.running = &d->p;
	if (!manager_sync(d->m.manager, on_current, o))
		on_current(o, 0, NULL, NULL);
	sim.running = NULL;
	return o;
}

static void give_order(enum order_kind kind)
{
	(void)ask(&machines[below((uint64_t)n_machines)], kind);
}

static size_t orders_open(void)
{
	size_t n = 0;
	for (size_t i = 0; i < orders.all.len; i++)
		n += !orders.all.data[i]->over && !orders.all.data[i]->d->p.dead;
	return n;
}

/* Of the writes, those are there that were said to be, and none that was refused. */
SIM_UNUSED static void check_register(void)
{
	const struct md_config *c = store_get(truth.s, STORE_CONFIG, REGISTER);
	MAP_FOREACH(&orders.outcome, e) {
		bool there = smap_get(&c->spec.labels, e->key) != NULL;
		CHECK(there || (uintptr_t)e->value != TAKEN, "write %s was acknowledged and is lost", e->key);
		CHECK(!there || (uintptr_t)e->value != REFUSED, "write %s was refused and took effect", e->key);
	}
}

static void orders_end(void)
{
	vec_fini(&orders.all);
	map_fini(&orders.outcome);
	memset(&orders, 0, sizeof(orders));
}
