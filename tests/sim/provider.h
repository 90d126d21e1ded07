/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A simulated provider of machines, and the runner of the pools' jobs. A request takes effect after a delay, also if its
 * leader is gone by then. The provider checks the pools' promises against what its machines really are and have.
 */
#pragma once

#include <sys/param.h>

#include "control/features/pools/feature.h"
#include "control/features/pools/requests.h"
#include "control/features/volumes/feature.h"
#include "tests/support/orch_services.h"

#define GB (1LL << 30)
#define SECONDS(n) ((int64_t)(n) * NS_PER_SEC)

struct server {
	char id[16], name[64], token[40], pool[48];
	int created, removed; /* cloud.time; 0: not yet */
	bool dead, manager;
	bool has_data, has_container;
	bool has_files,
		has_image; /* in the source of a bind mount; one that all such machines share, and no registry has */
	bool reported;     /* the leader has heard what the disk has now */
};

struct request {
	struct pool_job job;
	char pool[48];
	int at, leader;
};

static struct cloud {
	struct world w;
	struct mesh_rng rng;
	uint64_t seed;
	int time, leader;
	struct VEC(struct server) servers;
	struct VEC(struct request) requests;
	unsigned creates, removals; /* requests, and machines that they have removed */
	/* What the test chooses: */
	int64_t memory;               /* that a machine has; its description promises 8 GB */
	int delay, lag;               /* seconds: of a request at most, and of the list */
	unsigned lost, refused_steps; /* percent: of answers, and of the leader's transactions */
	size_t quota;
	const char *sold_out; /* a pool */
	const char *slow;     /* a service whose new tasks do not start */
	bool no_joins, forgets_tokens, forced;
	void (*check)(void); /* after each step */
} cloud;

static void dump(void)
{
	world_dump(&cloud.w, stderr);
	STORE_EACH(cloud.w.s, STORE_POOL, struct md_pool, p)
		LIST_EACH(&p->machines, const struct md_machine, m)
			fprintf(stderr, "machine %s %s: %s\n", m->instance.name, md_machine_state_names.names[m->state],
			        m->reason ?: "");
}

#define MUST(cond)                                                                                                     \
	do {                                                                                                           \
		if (!(cond)) {                                                                                         \
			dump();                                                                                        \
			fail_msg("seed %llu, second %d: %s", (unsigned long long)cloud.seed, cloud.time, #cond);       \
		}                                                                                                      \
	} while (0)

static bool chance(unsigned percent)
{
	return mesh_rng_below(&cloud.rng, 100) < percent;
}

/* The machines that are paid for; pool NULL: of all pools. */
static size_t paid(const char *pool)
{
	size_t n = 0;
	VEC_EACH(&cloud.servers, const struct server, s)
		n += !s->removed && (!pool || streq(s->pool, pool));
	return n;
}

static const struct md_pool *pool_named(const char *name)
{
	return store_by_name(cloud.w.s, STORE_POOL, name);
}

/* ---- requests ---- */

static void tell(struct server *s, struct pool_result *r)
{
	struct md_instance i = { s->id, s->name, s->token, (char[]){ "running" } };
	sch_copy(&md_instance_schema, LIST_ADD(&r->machines), &i);
}

static struct server *add_server(const char *pool, const char *name, const char *token)
{
	struct server s = { .created = cloud.time };
	snprintf(s.id, sizeof(s.id), "%zu", cloud.servers.len);
	snprintf(s.name, sizeof(s.name), "%s", name);
	snprintf(s.token, sizeof(s.token), "%s", token);
	snprintf(s.pool, sizeof(s.pool), "%s", pool);
	vec_push(&cloud.servers, s);
	return &cloud.servers.data[cloud.servers.len - 1];
}

static void serve_create(const struct request *q, struct pool_result *r)
{
	cloud.creates++;
	r->refused = paid(NULL) >= cloud.quota || streq(cloud.sold_out, q->pool);
	VEC_EACH(&cloud.servers, struct server, s)
		if (!r->refused && !cloud.forgets_tokens && streq(s->token, q->job.machine.token)) {
			tell(s, r);
			return;
		}
	if (r->refused) {
		r->error = xstrdup("quota exceeded");
		return;
	}
	tell(add_server(q->pool, q->job.machine.name, q->job.machine.token), r);
	MUST(paid(q->pool) <= pool_named(q->pool)->spec.max);
}

static void serve_list(const struct request *q, struct pool_result *r)
{
	int then = cloud.time - cloud.lag;
	VEC_EACH(&cloud.servers, struct server, s)
		if (streq(s->pool, q->pool) && s->created <= then && (!s->removed || s->removed > then))
			tell(s, r);
	r->template = sch_new(&md_node_description_schema);
	r->template->resources = (struct md_resources){ 4000000000, 8 * GB };
	r->template->platform.architecture = xstrdup("x86_64");
}

static void serve_join(const struct server *s, struct pool_result *r)
{
	if (s->dead || s->removed || cloud.no_joins) {
		r->error = xstrdup("no login by ssh");
		return;
	}
	if (!world_node(&cloud.w, s->name)) {
		const char *id = world_add_node(&cloud.w, s->name);
		WORLD_EDIT(&cloud.w, STORE_NODE, id, struct md_node, n, {
			n->spec.availability = MD_AVAIL_PAUSE;
			n->description.resources.memory_bytes = cloud.memory;
			n->description.level = store_level_known;
			n->volumes_known = true;
		});
	}
	mesh_id_set(r->node.s, world_node(&cloud.w, s->name)->meta.id);
}

static bool image_is_elsewhere(const struct server *s)
{
	VEC_EACH(&cloud.servers, const struct server, other)
		if (other != s && other->has_image && !other->removed)
			return true;
	return false;
}

static void serve_remove(struct server *s)
{
	if (s->removed)
		return;
	MUST(!s->manager);
	MUST(cloud.forced ||
	     (!s->has_data && !s->has_container && !s->has_files && (!s->has_image || image_is_elsewhere(s))));
	s->removed = cloud.time;
	cloud.removals++;
}

static void read_disk(const struct server *s, struct wire_volumes *out)
{
	if (s->has_data)
		*LIST_ADD(&out->volumes) =
			(struct wire_volume){ xasprintf("data%s", s->id), .size = 1, .created_at = 1 };
	if (s->has_container)
		*LIST_ADD(&out->data) = (struct wire_data){ WIRE_CONTAINER, xstrdup("by-hand") };
	if (s->has_files)
		*LIST_ADD(&out->data) = (struct wire_data){ WIRE_BIND, xstrdup("/srv"), .service = xstrdup("gone") };
	if (s->has_image)
		*LIST_ADD(&out->data) = (struct wire_data){ WIRE_IMAGE, xstrdup("own:1"), xstrdup("sha256:1") };
}

static void report_disk(struct server *s)
{
	SCH_LOCAL(wire_volumes, disk);
	read_disk(s, &disk);
	volumes_report(cloud.w.b, world_node(&cloud.w, s->name)->meta.id, &disk);
	s->reported = true;
}

static void serve(const struct request *q)
{
	struct server *s = q->job.machine.id ? &cloud.servers.data[atoi(q->job.machine.id)] : NULL;
	bool wanted = q->leader == cloud.leader && map_has(pools_wanted(cloud.w.b), q->job.key);
	SCH_LOCAL(pool_result, r);
	if (q->job.verb == POOL_CREATE)
		serve_create(q, &r);
	else if (!s)
		serve_list(q, &r);
	else if (q->job.verb == POOL_JOIN && wanted)
		serve_join(s, &r);
	else if (q->job.verb == POOL_REMOVE)
		serve_remove(s);
	else
		read_disk(s, &r.disk);
	if (chance(cloud.lost) || (s && s->dead && q->job.verb == POOL_SURVEY)) {
		sch_clear(&pool_result_schema, &r);
		r.error = xstrdup("timeout");
	}
	if (wanted)
		pools_job_ended(cloud.w.b, q->job.key, &r);
}

static void start_jobs(void)
{
	MAP_FOREACH(pools_wanted(cloud.w.b), e) {
		const struct pool_job *job = e->value;
		bool runs = false;
		VEC_EACH(&cloud.requests, const struct request, q)
			runs |= q->leader == cloud.leader && streq(q->job.key, job->key);
		if (runs)
			continue;
		struct request q = { *job,
			             .at = cloud.time + 1 + (int)mesh_rng_below(&cloud.rng, (uint64_t)cloud.delay),
			             .leader = cloud.leader };
		sch_copy(&md_instance_schema, &q.job.machine, &job->machine);
		snprintf(q.pool, sizeof(q.pool), "%s",
		         store_name_of(STORE_POOL, store_get(cloud.w.s, STORE_POOL, job->pool)));
		vec_push(&cloud.requests, q);
	}
}

static void request_fini(struct request *q)
{
	sch_clear(&md_instance_schema, &q->job.machine);
}

/* ---- time ---- */

static void settle(void)
{
	struct world *w = &cloud.w;
	for (int steps = 0; orch_pending(w->b) || w->wake <= w->now; steps++) {
		struct store_tx *tx = store_tx_new(w->s, w->now);
		w->wake = orch_step(w->b, tx);
		start_jobs();
		if (store_tx_changes(tx) && chance(cloud.refused_steps))
			orch_retry(w->b);
		else if (store_tx_changes(tx))
			MUST(!world_commit(w, TAKE(tx)));
		if (tx)
			store_tx_free(tx);
		if (cloud.check)
			cloud.check();
		MUST(steps < 200);
	}
}

static void obey(void)
{
	CLEAN_STRS struct str_list starting = { 0 };
	STORE_EACH(cloud.w.s, STORE_TASK, struct md_task, t)
		if (streq(t->service_name, cloud.slow) && md_task_wanted(t) && t->status.state >= MD_TASK_ASSIGNED &&
		    t->status.state < MD_TASK_RUNNING)
			strs_add(&starting, t->meta.id);
	(void)world_obey(&cloud.w);
	for (size_t i = 0; i < starting.n; i++)
		world_status(&cloud.w, starting.v[i], MD_TASK_STARTING, MD_TRAFFIC_NONE);
}

static void run(int seconds)
{
	for (settle(); seconds-- > 0; settle()) {
		cloud.time++;
		cloud.w.now += NS_PER_SEC;
		obey();
		VEC_EACH(&cloud.servers, struct server, s)
			if (!s->reported && !s->dead && !s->removed && world_node(&cloud.w, s->name))
				report_disk(s);
		for (size_t i = cloud.requests.len; i-- > 0;)
			if (cloud.requests.data[i].at <= cloud.time) {
				serve(&cloud.requests.data[i]);
				request_fini(&cloud.requests.data[i]);
				vec_remove(&cloud.requests, i);
			}
	}
}

#define RUN_UNTIL(seconds, cond)                                                                                       \
	for (int left_ = (seconds); !(cond); left_--) {                                                                \
		MUST(left_ > 0 || (cond));                                                                             \
		run(1);                                                                                                \
	}

/* ---- what happens to the cluster ---- */

/* One manager with 8 GB. */
static void cloud_open(uint64_t seed)
{
	cloud = (struct cloud){ .seed = seed, .time = 1, .memory = 8 * GB, .delay = 3, .quota = SIZE_MAX };
	mesh_rng_seed(&cloud.rng, seed);
	world_open(&cloud.w, seed);
	WORLD_EDIT(&cloud.w, STORE_CLUSTER, store_cluster(cloud.w.s)->meta.id, struct md_cluster, c,
	           c->level = store_level_known);
}

static void cloud_close(void)
{
	world_close(&cloud.w);
	vec_fini_with(&cloud.requests, request_fini);
	vec_fini(&cloud.servers);
}

/* Machines go after a minute, unneeded or down. */
static void add_pool(const char *name, uint32_t min, uint32_t max)
{
	SCH_LOCAL(md_pool_spec, spec);
	spec = (struct md_pool_spec){ xstrdup(name), xstrdup("sim"),      .min = min,
		                      .max = max,    .down = SECONDS(60), .replace_after = SECONDS(60) };
	char id[MESH_ID_LEN + 1];
	mesh_id_make(&cloud.rng, id);
	struct store_tx *tx = store_tx_new(cloud.w.s, cloud.w.now);
	MUST(!pool_create(tx, id, &spec, NULL) && !world_commit(&cloud.w, tx));
	RUN_UNTIL(1000, pool_named(name)->template);
}

/* As without --replace-after. */
static void keep_silent_machines(const char *pool)
{
	WORLD_EDIT(&cloud.w, STORE_POOL, pool_named(pool)->meta.id, struct md_pool, p, p->spec.replace_after = 0);
}

static int ask_removal(const char *pool, const char *machine, bool force)
{
	struct store_tx *tx = store_tx_new(cloud.w.s, cloud.w.now);
	int rc = pool_remove(tx, pool_named(pool), machine, force, NULL);
	if (rc)
		store_tx_free(tx);
	return rc ?: world_commit(&cloud.w, tx);
}

static size_t in_state(const char *pool, enum md_machine_state state)
{
	size_t n = 0;
	LIST_EACH(&pool_named(pool)->machines, const struct md_machine, m)
		n += m->state == (int)state;
	return n;
}

static void new_leader(void)
{
	cloud.leader++;
	world_new_leader(&cloud.w);
	VEC_EACH(&cloud.servers, struct server, s)
		s->reported = false;
}

#define EDIT_NODE(server, change)                                                                                      \
	WORLD_EDIT(&cloud.w, STORE_NODE, world_node(&cloud.w, (server)->name)->meta.id, struct md_node, n, change)

static void set_dead(struct server *s, bool dead)
{
	s->dead = dead;
	s->reported = false;
	if (world_node(&cloud.w, s->name))
		EDIT_NODE(s, n->status.state = dead ? MD_NODE_DOWN : MD_NODE_READY);
}

static void promote(struct server *s, bool manager)
{
	s->manager = manager;
	EDIT_NODE(s, n->spec.role = manager ? MD_ROLE_MANAGER : MD_ROLE_WORKER);
}

static void report_data(struct server *s, bool has)
{
	s->has_data = has;
	report_disk(s);
	settle();
}

/* ---- services ---- */

static struct shape {
	int gigabytes;
	const char *constraint, *label, *value, *bind;
	bool global, job, first, serves;
} shape;

static void set_shape(struct md_service_spec *s)
{
	if (shape.global)
		s->mode.global = XNEW(struct md_empty);
	if (shape.job)
		s->mode.replicated_job = XNEW(struct md_replicated_job);
	if (shape.label)
		smap_set(&s->labels, shape.label, shape.value);
	if (shape.serves)
		publish(s);
	if (shape.bind)
		*LIST_ADD(&s->task.container->mounts) =
			(struct md_mount){ MD_MOUNT_BIND, xstrdup(shape.bind), xstrdup("/data") };
	md_service_spec_defaults(s);
	s->task.resources->reservations->memory_bytes = shape.gigabytes * GB;
	if (shape.first)
		s->update->order = MD_ORDER_START_FIRST;
	if (shape.constraint)
		strs_add(&s->task.placement->constraints, shape.constraint);
}

static void add_service(const char *name, uint64_t replicas, struct shape is)
{
	shape = is;
	world_add_service(&cloud.w, name, replicas, set_shape);
}

static size_t running(const char *service)
{
	return world_running(&cloud.w, service, NULL);
}
