/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what follows from objects: the functions at the end of model.h. Pure. */
#include <netinet/in.h>

#include "base/net/ip_addr.h"
#include "base/core/mem.h"
#include "control/model/model.h"

enum md_service_mode md_service_mode_of(const struct md_service_spec *s)
{
	if (s->mode.global)
		return MD_MODE_GLOBAL;
	if (s->mode.replicated_job)
		return MD_MODE_REPLICATED_JOB;
	if (s->mode.global_job)
		return MD_MODE_GLOBAL_JOB;
	return MD_MODE_REPLICATED;
}

uint64_t md_service_replicas(const struct md_service_spec *s)
{
	if (md_service_mode_of(s) != MD_MODE_REPLICATED)
		return 0;
	return s->mode.replicated && s->mode.replicated->replicas.set ? s->mode.replicated->replicas.v : 1;
}

uint64_t md_service_wanted(const struct md_service *s)
{
	if (s->scale && md_service_mode_of(&s->spec) == MD_MODE_REPLICATED)
		return s->scale->target;
	return md_service_replicas(&s->spec);
}

bool md_endpoint_has_ingress(const struct md_endpoint_spec *e)
{
	for (size_t i = 0; e && i < e->ports.n; i++)
		if (e->ports.v[i].mode != MD_PUBLISH_HOST)
			return true;
	return false;
}

bool md_endpoint_equal(const struct md_endpoint_spec *a, const struct md_endpoint_spec *b)
{
	static const struct md_endpoint_spec none;
	return sch_equal(&md_endpoint_spec_schema, a ? a : &none, b ? b : &none);
}

int md_ip_protocol(int protocol)
{
	return protocol == MD_PROTO_UDP ? IPPROTO_UDP : protocol == MD_PROTO_SCTP ? IPPROTO_SCTP : IPPROTO_TCP;
}

char *md_addr4(const char *addr)
{
	struct ip_addr ip, v4 = { .b = { [10] = 0xff, [11] = 0xff } };
	char text[IP_ADDR_TEXT_MAX];
	if (!strchr(addr, ':') || ip_addr_parse(addr, &ip, NULL))
		return xstrndup(addr, strcspn(addr, "/"));
	memcpy(v4.b + 12, ip.b + 12, 4);
	return xstrdup(ip_addr_format(&v4, text));
}

bool md_network_encrypted(const struct md_network_spec *s)
{
	const char *value = smap_get(&s->driver.options, "encrypted");
	return value && !streq(value, "false");
}

const struct md_host_port *md_host_port_find(const struct md_node_description *d, uint32_t port)
{
	for (size_t i = 0; i < d->host_ports.n; i++)
		if (md_port_key(d->host_ports.v[i].protocol, d->host_ports.v[i].port) == port)
			return &d->host_ports.v[i];
	return NULL;
}

const char *md_task_network_of(const struct md_task *t)
{
	const struct md_attachment_spec *at = t->spec.attachment;
	return at && at->privileges && at->privileges->network_of ? at->privileges->network_of : "";
}

const struct md_network_config *md_task_network(const struct md_task *t, const char *network)
{
	for (size_t i = 0; i < t->spec.networks.n; i++)
		if (streq(t->spec.networks.v[i].target, network))
			return &t->spec.networks.v[i];
	return NULL;
}

const struct md_attachment *md_task_attachment(const struct md_task *t, const char *network)
{
	for (size_t i = 0; i < t->attachments.n; i++)
		if (streq(t->attachments.v[i].network.s, network))
			return &t->attachments.v[i];
	return NULL;
}

static bool names_net_admin(const struct str_list *caps, bool or_all)
{
	for (size_t i = 0; i < caps->n; i++)
		if (!strcasecmp(caps->v[i], "NET_ADMIN") || !strcasecmp(caps->v[i], "CAP_NET_ADMIN") ||
		    (or_all && !strcasecmp(caps->v[i], "ALL")))
			return true;
	return false;
}

bool md_task_is_router(const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	const struct md_attachment_spec *at = t->spec.attachment;
	if (!c || names_net_admin(&c->cap_drop, false))
		return false;
	return names_net_admin(&c->cap_add, true) || (at && at->privileges && at->privileges->privileged);
}

char *md_task_container_name(const struct md_task *t)
{
	const char *service = t->service_name ? t->service_name : t->service.s;
	if (md_task_standalone(t) && t->spec.attachment->name)
		return xstrdup(t->spec.attachment->name);
	if (t->slot)
		return xasprintf("%s.%llu.%s", service, (unsigned long long)t->slot, t->meta.id);
	return xasprintf("%s.%s.%s", service, t->node.s, t->meta.id);
}

bool md_task_slot_named(const struct md_task *t, const char *name, const char *ref)
{
	size_t n = strlen(ref);
	return t->slot && n && !strncmp(name, ref, n) && name[n] == '.' && streq(name + n + 1, t->meta.id);
}

const char *md_node_name(const struct md_node *n)
{
	return n->description.hostname ? n->description.hostname : n->meta.id;
}

struct md_user *md_cluster_user(const struct md_cluster *c, const char *name)
{
	for (size_t i = 0; i < c->users.n; i++)
		if (streq(c->users.v[i].name, name))
			return &c->users.v[i];
	return NULL;
}

bool md_task_has_result(const struct md_task *t)
{
	int state = t->status.state;
	return state == MD_TASK_COMPLETE || state == MD_TASK_FAILED || state == MD_TASK_REJECTED;
}

bool md_task_same_slot(const struct md_task *a, const struct md_task *b)
{
	return a->slot == b->slot && (a->slot || ID_EQ(a->node, b->node));
}

bool md_task_failed(const struct md_task *t)
{
	return t->status.state == MD_TASK_FAILED || t->status.state == MD_TASK_REJECTED;
}

const struct md_network_config *md_service_network(const struct md_service *svc, const char *network)
{
	for (size_t i = 0; i < svc->spec.task.networks.n; i++)
		if (streq(svc->spec.task.networks.v[i].target, network))
			return &svc->spec.task.networks.v[i];
	return NULL;
}

enum cause md_task_cause(const struct md_task *t)
{
	const char *image = t->spec.container ? t->spec.container->image : NULL;
	return t->status.cause ?: legacy_task_cause(t->status.err, t->status.message, image ?: "");
}

bool md_task_exited(const struct md_task *t)
{
	enum cause cause = md_task_cause(t);
	return cause == CAUSE_EXIT || cause == CAUSE_OUT_OF_MEMORY || cause == CAUSE_UNHEALTHY;
}

bool md_status_listens(const struct md_task_status *s, uint32_t port)
{
	LIST_EACH(&s->listens, const struct md_port, p)
		if (p->protocol != MD_PROTO_UDP && p->target == port)
			return true;
	return false;
}

bool md_status_answers(const struct md_task_status *s, uint32_t port)
{
	LIST_EACH(&s->faults, const struct dp_port_state, p)
		if (p->port == port)
			return !dp_port_fails(p->fault);
	return md_status_listens(s, port);
}

const struct dp_port_state *md_task_ejected(const struct md_task *t)
{
	LIST_EACH(&t->ejected, const struct dp_port_state, p)
		if (p->fault == DP_PORT_CLOSED || p->fault == DP_PORT_HUNG)
			return p;
	return NULL;
}
