/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/addresses/holder.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/os/log.h"
#include "base/os/thread.h"
#include "dataplane/netlink/held.h"
#include "dataplane/netlink/sockdiag.h"
#include "dataplane/parts/addresses/memo.h"
#include "dataplane/parts/addresses/passing.h"
#include "dataplane/wire/lan.h"

#define TERMS_FILE "address-terms"
#define CHORES_NS (1 * NS_PER_SEC)
#define FAILED_NS (10 * NS_PER_SEC)
#define RTT_MAX_NS (10 * NS_PER_SEC)
#define READS_MAX 4096
static_assert(HEARTBEAT_MAX <= PROBE_MESSAGE_MAX, "a heartbeat is one message");

/* What the kernel has of one address. */
struct applied {
	struct ip_addr ip;
	int ifindex; /* 0: it is on no link */
	bool holds, leased, contested, deaf;
	uint32_t term; /* as saved */
	int64_t renewed_at, held_at, failed_at;
	int code; /* of the failure */
};

struct holder {
	struct holder_config c;
	pthread_t thread;
	int wake_fd;
	_Atomic bool tasks_done;

	pthread_mutex_t lock; /* for the rest of this paragraph */
	struct holder_view *next;
	bool stop, resign, abstains, quit, news;
	enum dp_fault proxy_fault, certain_fault;
	struct dp_address_statuses statuses;
	struct election_redirects redirects;
	struct holder_places places;

	struct holder_view *view; /* its addresses, the election's instances and applied have the same order */
	struct election e;
	struct VEC(struct applied) applied;
	struct prober *prober;
	struct lan_sockets link;
	struct passing *passing;
	int sd;
	uint64_t key; /* hides the fields of tokens */
	int64_t chores_at, walk_at;
	bool prober_failed, passing_failed; /* it has been logged */
};

static void wake(int fd)
{
	const uint64_t one = 1;
	(void)!write(fd, &one, sizeof(one)); /* a full counter wakes as well */
}

static void holder_view_free(struct holder_view *v)
{
	if (!v)
		return;
	for (size_t i = 0; i < v->addresses.len; i++)
		vec_fini(&v->addresses.data[i].a.nodes);
	if (v->contacts.len)
		mesh_wipe(v->contacts.data, v->contacts.len * sizeof(*v->contacts.data));
	vec_fini(&v->addresses);
	vec_fini(&v->contacts);
	free(v);
}

/* ---- other nodes --------------------------------------------------------------------------------- */

static uint32_t microseconds(int64_t ns)
{
	return (uint32_t)(ns / NS_PER_US);
}

static bool send_probe(void *arg, const struct contact_config *to)
{
	struct holder *h = arg;
	uint64_t token = (uint64_t)to->name << 32 | microseconds(clock_mono_ns());
	int rc = h->prober ? prober_send(h->prober, &to->addr, PROBE_SIZE_MIN, token ^ h->key) : -ENOBUFS;
	return rc != -EAGAIN && rc != -ENOBUFS && rc != -ENOMEM;
}

static void send_heartbeat(void *arg, const struct contact_config *to, const uint8_t *p, size_t n)
{
	struct holder *h = arg;
	if (h->prober)
		(void)prober_send_message(h->prober, &to->addr, p, n); /* the next one follows within a second */
}

static void read_nodes(struct holder *h)
{
	struct probe_arrival a;
	for (int i = 0; h->prober && i < READS_MAX && prober_take(h->prober, &a); i++) {
		int64_t now = clock_mono_ns();
		uint64_t token = a.token ^ h->key;
		int64_t rtt = (int64_t)(microseconds(now) - (uint32_t)token) * NS_PER_US;
		if (a.len)
			election_hear(&h->e, a.message, a.len, now);
		else if (rtt <= RTT_MAX_NS)
			contacts_answered(&h->e.contacts, (uint32_t)(token >> 32), rtt, now);
	}
}

static void open_prober(struct holder *h)
{
	struct mesh_err err = { 0 };
	int rc = h->prober ? 0 : prober_open(&h->view->tunnel, &h->prober, &err);
	if (rc && !h->prober_failed)
		log_error("cannot talk with other nodes about the cluster's addresses error=%s",
		          mesh_err_text(&err, rc));
	h->prober_failed = rc != 0;
}

/* ---- the link ------------------------------------------------------------------------------------ */

static void on_claim(void *arg, int ifindex, const struct neighbour_claim *c)
{
	struct holder *h = arg;
	const struct instance *s = election_instance(&h->e, &c->ip);
	const struct site *site = s ? &h->view->addresses.data[s - h->e.instances.data].site : NULL;
	if (site && site->ifindex == ifindex && !c->solicits && memcmp(c->mac, site->mac, sizeof(c->mac)) != 0)
		election_rival(&h->e, &c->ip, c->mac, clock_mono_ns());
	for (size_t i = 0; !s && i < h->e.instances.len; i++) {
		site = &h->view->addresses.data[i].site;
		if (site->ifindex == ifindex && site_has_neighbour(site, &c->ip))
			hearing_heard(&h->e.instances.data[i].hearing, c);
	}
}

static void look_up(const struct holder *h, const struct site *site, const struct ip_addr *ip, const uint8_t *mac)
{
	struct buf frame = { 0 };
	if (!site_has_neighbour(site, ip))
		return;
	neighbour_put_lookup(&frame, ip, mac, &site->via, site->mac);
	lan_send(&h->link, site->ifindex, &frame);
	buf_fini(&frame);
}

static void ask_neighbours(const struct holder *h, const struct instance *s, const struct site *site)
{
	if (s->whom == HEARING_ASK_LAST)
		look_up(h, site, &s->hearing.last.ip, s->hearing.last.mac);
	if (s->whom != HEARING_ASK_ALL)
		return;
	look_up(h, site, &site->gateway, NULL);
	look_up(h, site, &s->holder_via, NULL);
	for (size_t i = 0; i < HEARING_NEIGHBOURS; i++) {
		const struct ip_addr *ip = &s->hearing.neighbours[i];
		if (memcmp(ip, &site->gateway, sizeof(*ip)) != 0 && memcmp(ip, &s->holder_via, sizeof(*ip)) != 0)
			look_up(h, site, ip, NULL);
	}
}

static void tell_link(struct holder *h, struct instance *s, const struct site *site)
{
	struct buf frame = { 0 };
	if (s->announce && !s->failed) {
		neighbour_put_announcement(&frame, &s->a.ip, site->mac);
		lan_send(&h->link, site->ifindex, &frame);
	}
	if (s->ask) {
		buf_clear(&frame);
		neighbour_put_question(&frame, &s->a.ip, &site->via, site->mac);
		lan_send(&h->link, site->ifindex, &frame);
	}
	ask_neighbours(h, s, site);
	s->announce = s->ask = false;
	buf_fini(&frame);
}

/* ---- the kernel ---------------------------------------------------------------------------------- */

static void drop(struct applied *k)
{
	char ip[IP_ADDR_TEXT_MAX];
	int rc = k->ifindex ? held_del(k->ifindex, &k->ip) : 0;
	if (rc)
		log_error("cannot take an address of the cluster off its link address=%s error=%s",
		          ip_addr_format(&k->ip, ip), mesh_code_text(rc));
	k->ifindex = 0;
}

static void put(struct holder *h, struct instance *s, struct applied *k, int ifindex, int64_t now)
{
	char ip[IP_ADDR_TEXT_MAX];
	bool stands = k->ifindex == ifindex;
	int64_t age = now - k->renewed_at;
	if (stands && election_listens(&h->e, now) && (!k->renewed_at || age > ELECTION_ABSENT_NS / 2))
		return;
	if (stands && k->renewed_at && k->leased == s->leased && age < ELECTION_RENEW_NS)
		return;
	if (!stands)
		drop(k);
	k->code = held_add(ifindex, &k->ip, s->leased ? ELECTION_LEASE_S : 0);
	if (k->code) {
		log_error("cannot put an address of the cluster on its link, another node gets it address=%s error=%s",
		          ip_addr_format(&k->ip, ip), mesh_code_text(k->code));
		k->failed_at = now;
		s->failed = true;
		return;
	}
	k->ifindex = ifindex;
	k->leased = s->leased;
	k->renewed_at = now;
}

static void narrate(const struct instance *s, struct applied *k)
{
	char ip[IP_ADDR_TEXT_MAX], mac[18];
	bool contested = !s->a.checking && instance_is_contested(s);
	if (s->holds != k->holds)
		log_info(s->holds ? "this node holds an address of the cluster address=%s term=%u"
		                  : "this node has given up an address of the cluster address=%s term=%u",
		         ip_addr_format(&k->ip, ip), s->term);
	if (contested && !k->contested) {
		dp_mac_format(s->rival_mac, mac);
		log_warn("another machine answers for an address of the cluster address=%s mac=%s",
		         ip_addr_format(&k->ip, ip), mac);
	}
	if (s->hearing.deaf && !k->deaf)
		log_warn("no neighbour answers on the link of an address of the cluster address=%s",
		         ip_addr_format(&k->ip, ip));
	k->deaf = s->hearing.deaf;
	k->holds = s->holds;
	k->contested = contested;
}

static void apply_instance(struct holder *h, size_t i, int64_t now)
{
	struct instance *s = &h->e.instances.data[i];
	struct applied *k = &h->applied.data[i];
	if (s->holds && !s->a.routed)
		put(h, s, k, h->view->addresses.data[i].site.ifindex, now);
	else
		drop(k);
	if (s->holds)
		k->held_at = now;
	s->failed &= now - k->failed_at < FAILED_NS;
	narrate(s, k);
}

static void apply_passing(struct holder *h)
{
	struct passing_rules rules = { 0 };
	struct mesh_err err = { 0 };
	for (size_t i = 0; i < h->e.instances.len; i++) {
		const struct instance *s = &h->e.instances.data[i];
		const struct site *site = &h->view->addresses.data[i].site;
		struct passing_rule r = { s->a.ip, .doubts = election_doubts(&h->e, s) };
		if (site->kind != SITE_ON_LINK && !s->a.routed)
			continue;
		memcpy(r.link, site->link, sizeof(r.link));
		election_keepers(&h->e, s, &r.to);
		vec_push(&rules, r);
	}
	int rc = passing_apply(h->passing, &rules, &err);
	if (rc && !h->passing_failed)
		log_warn("a move of an address to this node ends the connections to the former node's proxy error=%s",
		         mesh_err_text(&err, rc));
	h->passing_failed = rc != 0;
	for (size_t i = 0; i < rules.len; i++)
		vec_fini(&rules.data[i].to);
	vec_fini(&rules);
}

static void save_terms(struct holder *h, bool always)
{
	char ip[IP_ADDR_TEXT_MAX];
	struct memo terms = { 0 };
	bool same = !always;
	for (size_t i = 0; i < h->e.instances.len; i++)
		same &= h->applied.data[i].term == h->e.instances.data[i].term;
	if (same)
		return;
	for (size_t i = 0; i < h->e.instances.len; i++)
		if ((h->applied.data[i].term = h->e.instances.data[i].term))
			memo_add(&terms, ip_addr_format(&h->applied.data[i].ip, ip), h->applied.data[i].term);
	int rc = memo_save(h->c.run_dir, TERMS_FILE, &terms);
	if (rc)
		log_warn("cannot save which addresses this node has held path=%s/" TERMS_FILE " error=%s", h->c.run_dir,
		         mesh_code_text(rc));
	vec_fini(&terms);
}

static bool may_stop_keeping(const struct holder *h, size_t i, int64_t now)
{
	const struct instance *s = &h->e.instances.data[i];
	return s->keeps && !s->holds && now - h->applied.data[i].held_at >= HOLDER_KEEP_MIN_NS;
}

static void look_at_sockets(struct holder *h, int64_t now)
{
	struct sd_socks socks = { 0 };
	bool needed = false;
	for (size_t i = 0; i < h->e.instances.len; i++)
		needed |= may_stop_keeping(h, i, now);
	if (!needed || !h->tasks_done || now < h->walk_at)
		return;
	int rc = sd_dump(h->sd, IPPROTO_TCP, HOLDER_OPEN_STATES, &socks);
	for (size_t i = 0; i < h->e.instances.len && !rc; i++) {
		struct instance *s = &h->e.instances.data[i];
		size_t k = 0;
		while (k < socks.len && memcmp(&socks.data[k].local, &s->a.ip, sizeof(s->a.ip)) != 0)
			k++;
		if (k == socks.len && may_stop_keeping(h, i, now))
			s->keeps = false;
	}
	vec_fini(&socks);
	h->walk_at = now + HOLDER_WALK_PAUSE * (clock_mono_ns() - now);
}

/* ---- the view ------------------------------------------------------------------------------------ */

static struct applied applied_of(const struct holder *h, const struct holder_address *x, int64_t now)
{
	for (size_t i = 0; i < h->applied.len; i++)
		if (memcmp(&h->applied.data[i].ip, &x->a.ip, sizeof(x->a.ip)) == 0)
			return h->applied.data[i];
	return (struct applied){ .ip = x->a.ip, .ifindex = x->held_on, .held_at = now };
}

static void set_instances(struct holder *h, const struct holder_view *v, int64_t now)
{
	char ip[IP_ADDR_TEXT_MAX];
	struct VEC(struct election_address) all = { 0 };
	struct memo terms = { 0 };
	memo_load(h->c.run_dir, TERMS_FILE, &terms);
	for (size_t i = 0; i < v->addresses.len; i++) {
		struct election_address a = v->addresses.data[i].a;
		const struct memo_entry *term = memo_get(&terms, ip_addr_format(&a.ip, ip));
		a.term = term ? term->value : 0;
		vec_push(&all, a);
	}
	election_set(&h->e, all.data, all.len, now);
	vec_fini(&terms);
	vec_fini(&all);
}

static void take_view(struct holder *h, struct holder_view *v, int64_t now)
{
	typeof(h->applied) applied = { 0 };
	set_instances(h, v, now);
	contacts_set(&h->e.contacts, v->contacts.data, v->contacts.len);
	for (size_t i = 0; i < h->e.instances.len; i++) {
		struct applied k = applied_of(h, &v->addresses.data[i], now);
		/* The link may have lost the address. */
		if (k.ifindex && !v->addresses.data[i].held_on)
			k.renewed_at -= ELECTION_RENEW_NS;
		vec_push(&applied, k);
	}
	for (size_t i = 0; i < h->applied.len; i++)
		if (!election_instance(&h->e, &h->applied.data[i].ip))
			drop(&h->applied.data[i]);
	vec_fini(&h->applied);
	h->applied = applied;
	save_terms(h, true);
	if (h->view && (h->view->tunnel.vxlan_ifindex != v->tunnel.vxlan_ifindex || !v->addresses.len))
		prober_close(TAKE(h->prober));
	holder_view_free(h->view);
	h->view = v;
	h->chores_at = 0;
}

/* ---- statuses ------------------------------------------------------------------------------------ */

static const char *why_unable(const struct holder_address *x, const struct instance *s, const struct applied *k)
{
	if (*x->problem)
		return x->problem;
	if (s->failed)
		return mesh_code_text(k->code);
	if (x->site.kind == SITE_LOOKALIKE)
		return "it is behind NAT, in another network with the same addresses";
	if (x->site.kind != SITE_ON_LINK)
		return NULL;
	return x->site.ethernet ? "the link has no carrier" : "the link has no ARP or neighbour discovery";
}

static int state_of(const struct instance *s)
{
	if (s->holds)
		return DP_ADDRESS_HELD;
	if (!s->a.able || s->failed)
		return DP_ADDRESS_OFF_LINK;
	if (instance_is_contested(s))
		return DP_ADDRESS_CONFLICT;
	if (s->a.checking && (!s->checked || s->rival) && !s->a.routed)
		return DP_ADDRESS_CHECKING;
	return s->keeps ? DP_ADDRESS_PASSING : DP_ADDRESS_STANDBY;
}

static struct dp_address_status describe(const struct holder *h, size_t i)
{
	const struct holder_address *x = &h->view->addresses.data[i];
	const struct instance *s = &h->e.instances.data[i];
	char ip[IP_ADDR_TEXT_MAX], mac[18];
	struct dp_address_status out = { .state = state_of(s), .turn = s->turn, .routed = s->a.routed };
	out.claims = s->claims;
	out.fault = s->fault;
	out.addr = xstrdup(ip_addr_format(&s->a.ip, ip));
	memcpy(out.id, x->id, sizeof(out.id));
	out.link = *x->site.link ? xstrdup(x->site.link) : NULL;
	dp_mac_format(s->rival_mac, mac);
	if (x->site.kind == SITE_OWN || x->site.kind == SITE_SUBNET) {
		out.state = DP_ADDRESS_CONFLICT;
		out.detail = xstrdup(x->site.kind == SITE_OWN ? "this node" : "the subnet itself");
	} else if (out.state == DP_ADDRESS_OFF_LINK) {
		out.detail = xstrdup(why_unable(x, s, &h->applied.data[i]));
	} else if (instance_is_contested(s)) {
		out.detail = xstrdup(mac);
	}
	return out;
}

static void describe_all(const struct holder *h, struct dp_address_statuses *out)
{
	for (size_t i = 0; i < h->e.instances.len; i++)
		*LIST_ADD(out) = describe(h, i);
}

static void find_places(const struct holder *h, struct holder_places *out)
{
	for (size_t i = 0; i < h->e.instances.len; i++) {
		const struct instance *s = &h->e.instances.data[i];
		const struct contact *other = contacts_find(&h->e.contacts, s->holder);
		vec_push(out, ((struct holder_place){ s->a.ip, other ? other->c.addr : (struct ip_addr){ 0 }, s->holds,
		                                      s->yields }));
	}
}

/* True: they differed. */
static bool copy_places(struct holder_places *to, const struct holder_places *from)
{
	if (to->len == from->len && (!to->len || memcmp(to->data, from->data, to->len * sizeof(*to->data)) == 0))
		return false;
	to->len = 0;
	for (size_t i = 0; i < from->len; i++)
		vec_push(to, from->data[i]);
	return true;
}

static void publish(struct holder *h)
{
	struct holder_places places = { 0 };
	struct dp_address_statuses now = { 0 };
	describe_all(h, &now);
	find_places(h, &places);
	pthread_mutex_lock(&h->lock);
	bool changed = !statuses_equal(&now, &h->statuses);
	if (changed)
		statuses_copy(&h->statuses, &now);
	h->news |= changed;
	changed |= copy_places(&h->places, &places);
	for (size_t i = 0; i < h->e.redirects.len; i++)
		vec_push(&h->redirects, h->e.redirects.data[i]);
	pthread_mutex_unlock(&h->lock);
	if (changed || h->e.redirects.len)
		wake(h->c.wake_fd);
	h->e.redirects.len = 0;
	statuses_clear(&now);
	vec_fini(&places);
}

/* ---- the thread ---------------------------------------------------------------------------------- */

static void step(struct holder *h)
{
	const struct contacts_io io = { send_probe, send_heartbeat, h };
	int64_t now = clock_mono_ns();
	bool chores = now >= h->chores_at;
	if (chores && h->e.instances.len) {
		open_prober(h);
		passing_check(h->passing);
		look_at_sockets(h, now);
		h->chores_at = now + CHORES_NS;
	}
	/* What arrives after this moment cannot be missed in a verdict. */
	now = clock_mono_ns();
	read_nodes(h);
	lan_read(&h->link, on_claim, h);
	election_step(&h->e, &io, now);
	/* The former holder must get its packets before the first client sends them here. */
	if (!h->passing_failed || chores)
		apply_passing(h);
	for (size_t i = 0; i < h->e.instances.len; i++)
		apply_instance(h, i, now);
	save_terms(h, false);
	election_send(&h->e, &io, now);
	for (size_t i = 0; i < h->e.instances.len; i++)
		tell_link(h, &h->e.instances.data[i], &h->view->addresses.data[i].site);
	publish(h);
}

static void wait_for_work(struct holder *h)
{
	struct pollfd fds[] = { { h->wake_fd, POLLIN },
		                { h->link.arp, POLLIN },
		                { h->link.adverts, POLLIN },
		                { h->prober ? prober_fd(h->prober) : -1, POLLIN } };
	int64_t now = clock_mono_ns(), at = election_due(&h->e, now);
	uint64_t count;
	int ms = at == INT64_MAX ? -1 : at <= now ? 0 : (int)((at - now + NS_PER_MS - 1) / NS_PER_MS);
	/* The answers to the data plane's own probes come here too, so a large cluster has packets all the time. */
	if (ms && h->e.contacts.all.len > 32)
		(void)poll(fds, 1, 2);
	if (poll(fds, h->e.instances.len ? ARRAY_SIZE(fds) : 1, ms) > 0 && fds[0].revents)
		(void)!read(h->wake_fd, &count, sizeof(count)); /* only empties it */
}

static void *run(void *arg)
{
	struct holder *h = arg;
	for (;;) {
		pthread_mutex_lock(&h->lock);
		struct holder_view *v = TAKE(h->next);
		bool stop = h->stop, quit = h->quit;
		h->e.resigned = h->resign || h->abstains;
		h->e.proxy_fault = h->proxy_fault;
		h->e.certain_fault = h->certain_fault;
		pthread_mutex_unlock(&h->lock);
		/* A node that has left the cluster and still runs containers gets an empty view. */
		if (stop ? quit : v && !v->addresses.len && !v->contacts.len)
			election_quit(&h->e, &(struct contacts_io){ send_probe, send_heartbeat, h }, clock_mono_ns());
		if (stop) {
			holder_view_free(v);
			return NULL;
		}
		if (v)
			take_view(h, v, clock_mono_ns());
		if (h->view)
			step(h);
		wait_for_work(h);
	}
}

static void holder_free(struct holder *h)
{
	holder_view_free(h->next);
	holder_view_free(h->view);
	election_fini(&h->e);
	vec_fini(&h->applied);
	vec_fini(&h->redirects);
	vec_fini(&h->places);
	statuses_clear(&h->statuses);
	prober_close(h->prober);
	lan_close(&h->link);
	passing_close(h->passing);
	if (h->sd >= 0)
		close(h->sd);
	if (h->wake_fd >= 0)
		close(h->wake_fd);
	pthread_mutex_destroy(&h->lock);
	free(h);
}

int holder_start(const struct holder_config *c, struct holder **out, struct mesh_err *err)
{
	struct holder *h = XNEW(struct holder);
	struct mesh_rng rng;
	mesh_rng_seed_random(&rng);
	*h = (struct holder){ .c = *c, .link = { -1, -1 }, .key = mesh_rng_next(&rng), .sd = sd_open(err) };
	election_init(&h->e, c->self, mesh_rng_next(&rng));
	pthread_mutex_init(&h->lock, NULL);
	h->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	int rc = h->sd < 0 ? h->sd : h->wake_fd < 0 ? -errno : lan_open(&h->link, err);
	rc = rc ? rc : passing_open(c->mark, &h->passing, err);
	rc = rc ? rc : thread_start(&h->thread, run, h);
	if (rc)
		holder_free(h);
	else
		*out = h;
	return rc;
}

void holder_stop(struct holder *h)
{
	if (!h)
		return;
	pthread_mutex_lock(&h->lock);
	h->stop = true;
	pthread_mutex_unlock(&h->lock);
	wake(h->wake_fd);
	pthread_join(h->thread, NULL);
	holder_free(h);
}

void holder_set(struct holder *h, struct holder_view *v)
{
	pthread_mutex_lock(&h->lock);
	holder_view_free(h->next);
	h->next = v;
	pthread_mutex_unlock(&h->lock);
	wake(h->wake_fd);
}

void holder_tasks_done(struct holder *h, bool done)
{
	h->tasks_done = done;
}

void holder_proxy_fault(struct holder *h, enum dp_fault fault, enum dp_fault certain, bool abstains)
{
	pthread_mutex_lock(&h->lock);
	bool changed = fault != h->proxy_fault || certain != h->certain_fault || abstains != h->abstains;
	h->abstains = abstains;
	h->proxy_fault = fault;
	h->certain_fault = certain;
	pthread_mutex_unlock(&h->lock);
	if (changed)
		wake(h->wake_fd);
}

void holder_resign(struct holder *h)
{
	pthread_mutex_lock(&h->lock);
	h->resign = true;
	pthread_mutex_unlock(&h->lock);
	wake(h->wake_fd);
}

void holder_quit(struct holder *h)
{
	pthread_mutex_lock(&h->lock);
	h->quit = true;
	pthread_mutex_unlock(&h->lock);
}

bool holder_news(struct holder *h, struct dp_address_statuses *statuses, struct election_redirects *redirects)
{
	pthread_mutex_lock(&h->lock);
	bool news = h->news;
	if (news)
		statuses_copy(statuses, &h->statuses);
	for (size_t i = 0; i < h->redirects.len; i++)
		vec_push(redirects, h->redirects.data[i]);
	h->news = false;
	h->redirects.len = 0;
	pthread_mutex_unlock(&h->lock);
	return news;
}

bool holder_places(struct holder *h, struct holder_places *places)
{
	pthread_mutex_lock(&h->lock);
	bool changed = copy_places(places, &h->places);
	pthread_mutex_unlock(&h->lock);
	return changed;
}

void holder_remove(const char *mark, const char *run_dir)
{
	struct mesh_err err = { 0 };
	struct passing *p = NULL;
	int rc = passing_open(mark, &p, &err);
	rc = rc ? rc : passing_apply(p, &(struct passing_rules){ 0 }, &err);
	rc = rc ? rc : memo_save(run_dir, TERMS_FILE, &(struct memo){ 0 });
	if (rc)
		log_warn("cannot remove what the cluster's addresses have left error=%s", mesh_err_text(&err, rc));
	passing_close(p);
}
