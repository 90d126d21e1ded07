/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/grants/part.h"

#include <netinet/in.h>
#include <pthread.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/node/sockets.h"
#include "dataplane/parts/dns/part.h"
#include "dataplane/parts/grants/table.h"
#include "dataplane/state/policy.h"

/* A service with rules for host names. */
struct grantee {
	uint64_t key;
	service_id id;
	char *name;
	uint64_t version; /* of its rules, and of the addresses that they do not open */
	struct grants *table;
	struct grant_counts counts;
	uint64_t lost_said;
	uint32_t look_at_s, say_at_s;
};

struct grants_part {
	struct node *node;
	struct dns_part *dns;
	struct grant_maps maps;
	pthread_mutex_t lock; /* for the rest. Only the data plane's thread changes the set */
	bool ready;           /* The tables have what an earlier daemon left. */
	struct hset grantees; /* by key */
	struct grant_counts past;
};

static uint32_t now_s(void)
{
	return (uint32_t)(clock_mono_ns() / NS_PER_SEC);
}

static struct grantee *grantee_of(const struct grants_part *self, const service_id *service)
{
	uint64_t key = plan_text_key(service->s);
	return hset_get(&self->grantees, &key);
}

static void add_counts(struct grant_counts *sum, const struct grant_counts *c)
{
	sum->inside += c->inside;
	sum->evicted += c->evicted;
	sum->refused += c->refused;
}

static void grantee_free(struct grants_part *self, struct grantee *g)
{
	add_counts(&self->past, &g->counts);
	grants_free(g->table);
	free(g->name);
	free(g);
}

/* ---- answers -------------------------------------------------------------------------------------- */

static void warn_of_limit(struct grantee *g, uint32_t now)
{
	uint64_t lost = g->counts.evicted + g->counts.refused;
	if (lost == g->lost_said || now < g->say_at_s)
		return;

	log_warn("the host names of a service have more addresses than a node keeps: allow their range instead "
	         "service=%s limit=%d evicted=%llu refused=%llu",
	         g->name, GRANTS_MAX, (unsigned long long)g->counts.evicted, (unsigned long long)g->counts.refused);
	g->lost_said = lost;
	g->say_at_s = now + GRANTS_LOOK_S;
}

static bool on_grant(void *arg, const service_id *service, const struct dns_grant *answer, uint32_t age_s)
{
	struct grants_part *self = arg;
	uint32_t now = now_s();

	pthread_mutex_lock(&self->lock);
	bool ready = self->ready;
	struct grantee *g = ready && age_s < GRANTS_LIFE_S ? grantee_of(self, service) : NULL;
	for (size_t i = 0; g && i < answer->n; i++)
		grants_answer(g->table, answer->name, &answer->addrs[i], now - age_s, now);
	if (g)
		warn_of_limit(g, now);
	pthread_mutex_unlock(&self->lock);
	return ready;
}

bool grants_part_allows(struct grants_part *self, const service_id *service, const struct ip_addr *addr, uint16_t port)
{
	pthread_mutex_lock(&self->lock);
	const struct grantee *g = grantee_of(self, service);
	bool allows = g && grants_allow(g->table, addr, port);
	pthread_mutex_unlock(&self->lock);
	return allows;
}

/* ---- rules ---------------------------------------------------------------------------------------- */

static uint64_t version_of(const struct dp_service *s)
{
	uint64_t version = dp_name_rules_key(s);
	for (size_t i = 0; i < s->inside.n; i++)
		version = version * 31 + plan_text_key(s->inside.v[i]);
	return version;
}

/* Gives a service whose rules have changed an empty table. Its time of the next look is 0 then. */
static bool follow_service(struct grants_part *self, const struct dp_service *s)
{
	struct grantee *g = grantee_of(self, &s->id);
	uint64_t version = version_of(s);
	if (g && g->version == version)
		return false;

	if (!g) {
		g = XNEW(struct grantee);
		*g = (struct grantee){ plan_text_key(s->id.s), s->id, xstrdup(s->name ? s->name : s->id.s) };
		(void)hset_put(&self->grantees, g);
	}
	grants_free(g->table);
	g->table = grants_new(s, g->key, &self->maps, &g->counts);
	g->version = version;
	g->look_at_s = 0;
	return true;
}

/* True: the rules of a service have changed. */
static bool follow_services(struct grants_part *self)
{
	CLEAN_MAP struct map wanted = { 0 };
	CLEAN_VEC struct VEC(uint64_t) gone = { 0 };
	bool changed = false;

	MAP_FOREACH(&self->node->desired.services, e) {
		struct dp_service *s = e->value;
		if (s->names.n && !map_put(&wanted, s->id.s, s))
			changed |= follow_service(self, s);
	}
	HSET_FOREACH(&self->grantees, const struct grantee, g)
		if (!map_has(&wanted, g->id.s))
			vec_push(&gone, g->key);
	for (size_t i = 0; i < gone.len; i++)
		grantee_free(self, hset_del(&self->grantees, &gone.data[i]));
	return changed || gone.len;
}

/* Nobody has noted the uses of an address before its rule, so it counts as just given. */
static void take_asked(void *table, const char *name, const struct ip_addr *addr, uint32_t)
{
	uint32_t now = now_s();
	grants_answer(table, name, addr, now, now);
}

/* New rules also apply to earlier answers: to the saved ones, and to those that the resolver remembers. */
static void fill_new_tables(struct grants_part *self, const struct saved_answers *saved)
{
	uint32_t now = now_s();

	VEC_EACH(saved, const struct saved_answer, a) {
		const struct grantee *g = hset_get(&self->grantees, &a->key.grantee);
		if (g && !g->look_at_s)
			grants_answer(g->table, a->name, &a->key.addr, a->at_s, now);
	}
	HSET_FOREACH(&self->grantees, struct grantee, g) {
		if (g->look_at_s)
			continue;
		dns_each_asked(self->dns, &g->id, NULL, take_asked, g->table);
		g->look_at_s = 1;
	}
}

static void remove_unwanted(struct grants_part *self, const struct saved_answers *saved)
{
	const struct ebpf_grants *fds = &self->maps.fds;
	CLEAN_VEC struct grant_keys keys = { 0 };

	ebpf_grants_list(fds, &keys);
	VEC_EACH(&keys, const struct grant_key, k) {
		const struct grantee *g = hset_get(&self->grantees, &k->grantee);
		if (!g || !grants_have(g->table, k))
			ebpf_grant_del(fds, k);
	}
	VEC_EACH(saved, const struct saved_answer, a) {
		const struct grantee *g = hset_get(&self->grantees, &a->key.grantee);
		if (!g || !grants_have_answer(g->table, &a->key))
			ebpf_answer_del(fds, &a->key);
	}
}

/* A start and a change of rules are the same work. What stays allowed is never out of the kernel's map. */
static void reload(struct grants_part *self)
{
	CLEAN_VEC struct saved_answers saved = { 0 };

	ebpf_answers_list(&self->maps.fds, &saved);
	fill_new_tables(self, &saved);
	remove_unwanted(self, &saved);
	VEC_EACH(&saved, struct saved_answer, a)
		free(a->name);
}

/* ---- time ----------------------------------------------------------------------------------------- */

/* The programs see only the SYN of a TCP connection, and nothing of a socket that is idle. */
static int list_connections(struct node *node, const service_id *service, struct sd_socks *out)
{
	int64_t began = clock_mono_ns();
	int rc = 0;

	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		if (rc || t->sd < 0 || !ID_EQ(t->service, *service))
			continue;
		rc = sd_dump(t->sd, IPPROTO_TCP, WAITING_STATES | 1u << TCP_CLOSE_WAIT, out);
		if (!rc)
			rc = sd_dump(t->sd, IPPROTO_UDP, 1u << TCP_ESTABLISHED, out);
	}
	sockets_walked(node, began);
	return rc;
}

static void look(struct grants_part *self, struct grantee *g, uint32_t now)
{
	CLEAN_VEC struct sd_socks socks = { 0 };
	int rc = list_connections(self->node, &g->id, &socks);
	if (rc)
		log_debug("sock_diag service=%s error=%s", g->name, mesh_code_text(rc));

	pthread_mutex_lock(&self->lock);
	VEC_EACH(&socks, const struct sd_sock, s)
		grants_in_use(g->table, &s->peer, s->peer_port, now);
	grants_expire(g->table, now);
	pthread_mutex_unlock(&self->lock);
	g->look_at_s = now + GRANTS_LOOK_S;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *)
{
	struct grants_part *self = arg;

	self->dns = others->dns;
	self->grantees = HSET(struct grantee, key);
	pthread_mutex_init(&self->lock, NULL);
	if (self->node->driver->policy)
		self->maps = (struct grant_maps){ ebpf_grant_add,
			                          ebpf_grant_del,
			                          ebpf_grant_used,
			                          ebpf_grant_set_used,
			                          ebpf_answer_put,
			                          ebpf_answer_del,
			                          ebpf_grants_of(self->node->ebpf) };
	return 0;
}

/* It runs before the tables, so that a name can take the place of a range without a gap. */
static void on_apply(void *arg, struct pass *)
{
	struct grants_part *self = arg;
	const struct node *node = self->node;
	bool first = !self->ready;
	if (!node->desired.whole || (!first && !node->desired.dirty_nets.count))
		return;

	pthread_mutex_lock(&self->lock);
	if (node->driver->policy && (follow_services(self) || first))
		reload(self);
	self->ready = true;
	pthread_mutex_unlock(&self->lock);
	if (first)
		dns_set_granter(self->dns, on_grant, self);
}

/* Nothing expires before all tasks are attached again, because their connections count. */
static void on_poll(void *arg, const struct turn *turn)
{
	struct grants_part *self = arg;
	uint32_t now = (uint32_t)(turn->now / NS_PER_SEC);
	if (!turn->second || !self->node->swept)
		return;

	HSET_FOREACH(&self->grantees, struct grantee, g)
		if (now >= g->look_at_s && sockets_may_walk(self->node))
			look(self, g, now);
}

static void put_count(struct dp_stats *out, const char *id, const char *text, uint64_t n)
{
	struct dp_count *c = LIST_ADD(&out->dns);
	*c = (struct dp_count){ xstrdup(id), xstrdup(text), n };
}

static void on_report(void *arg, struct dp_stats *out)
{
	struct grants_part *self = arg;

	pthread_mutex_lock(&self->lock);
	struct grant_counts sum = self->past;
	HSET_FOREACH(&self->grantees, const struct grantee, g)
		add_counts(&sum, &g->counts);
	pthread_mutex_unlock(&self->lock);
	put_count(out, "addresses_inside", "Addresses of allowed host names that no name may open.", sum.inside);
	put_count(out, "addresses_evicted", "Addresses of allowed host names that made room for newer ones.",
	          sum.evicted);
	put_count(out, "addresses_refused", "Addresses of allowed host names for which there was no room.",
	          sum.refused);
}

/* The resolver's thread outlasts the driver, and may still take the lock. */
static void on_close(void *arg)
{
	struct grants_part *self = arg;

	pthread_mutex_lock(&self->lock);
	self->ready = false;
	HSET_FOREACH(&self->grantees, struct grantee, g)
		grantee_free(self, g);
	hset_fini(&self->grantees);
	pthread_mutex_unlock(&self->lock);
}

const struct part grants_part = {
	.size = sizeof(struct grants_part),
	.open = on_open,
	.apply[BEFORE_TABLES] = on_apply,
	.poll = on_poll,
	.report = on_report,
	.close = on_close,
};
