/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/refusals/part.h"

#include <errno.h>
#include <pthread.h>
#include <unistd.h>
#include <linux/if_ether.h>
#include <netinet/in.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "dataplane/node/peer.h"
#include "dataplane/parts/dns/part.h"
#include "dataplane/parts/refusals/describe.h"
#include "dataplane/node/drops.h"
#include "dataplane/parts/outcomes/part.h"
#include "dataplane/parts/trace/part.h"

#define SAVE_EVERY_NS (60 * NS_PER_SEC)
#define EXPIRE_EVERY_NS (3600 * NS_PER_SEC)

struct refusals_part {
	struct node *node;
	struct dns_part *dns;
	struct outcomes_part *outcomes;
	struct trace_part *trace;
	uint64_t requests[DP_DENY_DEFAULT + 1]; /* The proxy has refused so many. */
	char *path;
	pthread_mutex_t lock; /* of all */
	struct refusals all;
	bool unsaved;
	int64_t save_at, expire_at; /* the earliest times */
};

/* ---- counting ---- */

static const enum abi_drop drop_of_verdict[] = { [DP_DENY_FROM] = DROP_ALLOW_FROM,
	                                         [DP_DENY_TO] = DROP_ALLOW_TO,
	                                         [DP_DENY_DEFAULT] = DROP_DEFAULT_DENY };

struct taking {
	struct refusals_part *self;
	struct keyed_services services; /* empty until an entry needs them */
};

static char *host_of(const struct refusals_part *self, const struct ebpf_refusal *r)
{
	const struct dp_task *t = r->client || r->to_service ? NULL : peer_task_here(self->node, &r->from);
	char name[DP_NAME_MAX];
	return t && dns_asked_name(self->dns, &t->service, &r->to, name) ? xstrdup(name) : NULL;
}

static void on_refusal(void *arg, const struct ebpf_refusal *r)
{
	struct taking *taking = arg;
	struct refusals_part *self = taking->self;
	int64_t offset = clock_wall_ns() - clock_mono_ns();
	SCH_LOCAL(refusal, what);

	if (!taking->services.len)
		describe_services(self->node, &taking->services);
	if (r->reason) {
		describe_refusal(self->node, &taking->services, r, &what);
		what.host = host_of(self, r);
	}

	struct refusal_span span = { r->first_ns + offset, r->last_ns + offset, r->packets };
	pthread_mutex_lock(&self->lock);
	refusals_add(&self->all, r->reason ? &what : NULL, span);
	pthread_mutex_unlock(&self->lock);
	self->unsaved = true;
}

void refusals_take(struct refusals_part *self)
{
	struct taking taking = { .self = self };

	if (self->node->driver->policy)
		ebpf_refusals_take(self->node->ebpf, on_refusal, &taking);
	vec_fini(&taking.services);
}

/* Returns DP_ALLOW if the rule has gone meanwhile. */
static enum dp_verdict judge(const struct dp_network *net, const struct dp_service *from, const struct dp_service *to,
                             uint16_t port)
{
	const struct dp_policy_end caller = { .service = from }, called = { .service = to };
	enum dp_verdict verdict = dp_policy_outbound(&caller, &called, port);
	return verdict != DP_ALLOW ? verdict : dp_policy_inbound(&called, &caller, port, net->closed);
}

void refusals_add_requests(struct refusals_part *self, const struct dp_refused *r)
{
	const struct dp_task *t = peer_task_here(self->node, &r->from);
	const struct dp_network *net = peer_network_of(self->node, &r->vip);
	const struct dp_service *to = t && net ? peer_service(self->node, &r->service, &net->id) : NULL;
	if (!to)
		return;

	const struct dp_service *from = peer_service(self->node, &t->service, &net->id);
	enum dp_verdict verdict = judge(net, from, to, r->port);
	if (verdict == DP_ALLOW)
		return;

	const struct drop_words *words = &drop_words[drop_of_verdict[verdict]];
	struct taking taking = { .self = self };
	int64_t now = clock_mono_ns();
	self->requests[verdict] += r->count;
	on_refusal(&taking, &(struct ebpf_refusal){ from ? plan_service_key(&from->id, &net->id) : 0,
	                                            plan_service_key(&to->id, &net->id), r->from, r->vip, r->port,
	                                            IPPROTO_TCP, false, words->id, r->count, now, now });
	vec_fini(&taking.services);

	outcomes_add_requests(self->outcomes, t,
	                      &(struct outcome_event){ .kind = OUTCOME_SERVICE,
	                                               .peer = to->name,
	                                               .port = r->port,
	                                               .outcome = OUTCOME_DROPPED,
	                                               .reason = words->id,
	                                               .count = r->count,
	                                               .at_ms = (uint64_t)(now / NS_PER_MS),
	                                               .requests = true });
	trace_dropped(self->trace, &(struct dp_packet){ .hook = "proxy",
	                                                .verdict = "drop",
	                                                .reason = words->id,
	                                                .text = words->text,
	                                                .from = { r->from },
	                                                .to = { r->vip, r->port },
	                                                .vni = net->vni,
	                                                .ethertype = ip_addr_is_v4(&r->vip) ? ETH_P_IP : ETH_P_IPV6,
	                                                .protocol = IPPROTO_TCP });
}

void refusals_copy(struct refusals_part *self, int64_t since, struct refusals_window *out)
{
	pthread_mutex_lock(&self->lock);
	refusals_since(&self->all, since, clock_wall_ns(), out);
	pthread_mutex_unlock(&self->lock);
}

/* ---- the file ---- */

static void load(struct refusals_part *self)
{
	CLEAN_BUF struct buf b = { 0 };
	struct mesh_err err = { 0 };

	int rc = fs_read(self->path, REFUSALS_FILE_MAX, &b, &err);
	if (!rc)
		rc = refusals_decode(b.data, b.len, &self->all);
	if (rc && rc != -ENOENT)
		log_warn("the summary of refused packets begins anew path=%s error=\"%s\"", self->path,
		         mesh_err_text(&err, rc));
}

/* After a failure, the next refusal causes another attempt. */
static void save(struct refusals_part *self)
{
	CLEAN_BUF struct buf b = { 0 };
	struct mesh_err err = { 0 };

	sch_encode(&refusals_schema, &self->all, &b);
	int rc = fs_write(self->path, b.data, b.len, 0600, FS_CACHED, &err);
	if (rc)
		log_warn("the summary of refused packets is not saved error=\"%s\"", mesh_err_text(&err, rc));
	self->unsaved = false;
}

/* ---- the part ---- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *)
{
	struct refusals_part *self = arg;

	self->dns = others->dns;
	self->outcomes = others->outcomes;
	self->trace = others->trace;
	self->path = xasprintf("%s/refusals", self->node->config.state_dir);
	pthread_mutex_init(&self->lock, NULL);
	load(self);
	return 0;
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct refusals_part *self = arg;
	if (!turn->second)
		return;

	refusals_take(self);
	if (turn->now >= self->expire_at) {
		pthread_mutex_lock(&self->lock);
		self->unsaved |= refusals_expire(&self->all, clock_wall_ns());
		pthread_mutex_unlock(&self->lock);
		self->expire_at = turn->now + EXPIRE_EVERY_NS;
	}
	if (self->unsaved && turn->now >= self->save_at) {
		save(self);
		self->save_at = turn->now + SAVE_EVERY_NS;
	}
}

static void on_report(void *arg, struct dp_stats *out)
{
	const struct refusals_part *self = arg;
	for (enum dp_verdict v = DP_ALLOW + 1; v <= DP_DENY_DEFAULT; v++)
		if (self->requests[v])
			drops_add(out, drop_of_verdict[v], self->requests[v]);
}

static void on_remove(void *arg)
{
	struct refusals_part *self = arg;
	(void)unlink(self->path); /* may not be there */
	self->unsaved = false;
}

/* What the programs have counted since the last second stays in their table, for the next daemon. */
static void on_close(void *arg)
{
	struct refusals_part *self = arg;

	if (self->unsaved)
		save(self);
	sch_clear(&refusals_schema, &self->all);
	pthread_mutex_destroy(&self->lock);
	free(self->path);
}

const struct part refusals_part = {
	.size = sizeof(struct refusals_part),
	.open = on_open,
	.poll = on_poll,
	.report = on_report,
	.remove = on_remove,
	.close = on_close,
};
