/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of the cluster's DNS records, forwarded domains and SRV records. Each node answers in dataplane/parts/dns/. */
#include "control/api/http/http.h"
#include "control/features/dns/clash.h"
#include "control/manager/admission/admission.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/srv.h"
#include "control/model/objects/listens.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "dataplane/state/dns.h"

constexpr char KIND = 'D';

/* ---- admission ---- */

/* A service that has such a name already can be updated, and a rollback is never held up. */
static int check_names(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                       struct mesh_err *err)
{
	const struct md_dns *dns = store_get(a->store, STORE_DNS, MD_DNS_ID);
	if (!dns)
		return 0;

	LIST_EACH(&dns->records, const struct md_record, r) {
		const struct md_network *net = dns_clash(a->store, spec, r);
		if (!net || (old && dns_clash(a->store, &old->spec, r) == net))
			continue;

		CLEAN_FREE char *text = xasprintf(
			"service '%s' would hide the record %s on network '%s': give it another name there, or run "
			"'meshctl dns rm %s%s%s'",
			spec->name, r->name, net->spec.name, r->name, r->network ? " --network " : "",
			r->network ?: "");
		if (!a->rolls_back)
			return mesh_fail(err, MESH_E_CONFLICT, "%s", text);
		if (a->warnings)
			strs_add(a->warnings, text);
	}
	return 0;
}

/* An older leader would take all labels of a service with mesh.srv for invalid. */
static int admit_service(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                         struct mesh_err *err)
{
	if (smap_get(&spec->labels, MD_LABEL_SRV) && store_level(a->store) < STORE_LEVEL_PRIVATE)
		return mesh_fail(err, MESH_E_VERSION, "label " MD_LABEL_SRV ": upgrade all managers first");
	return check_names(a, spec, old, err);
}

/* ---- records and forwarded domains ---- */

static void name_dns(const struct world_ref *ref, bool del, void *change)
{
	struct dp_change *c = change;
	*c = (struct dp_change){ .kind = DP_DNS, .del = del, .dns = XNEW(struct dp_dns) };
	mesh_id_set(c->dns->id, ref->id);
}

static void put_record(const struct store *s, const struct md_record *r, struct dp_dns *o)
{
	const struct md_network *net = r->network ? store_by_name(s, STORE_NETWORK, r->network) : NULL;
	if (r->network && !net)
		return;

	struct dp_record *out = LIST_ADD(&o->records);
	str_set(&out->name, r->name);
	str_set(&out->target, r->target);
	strs_add_all(&out->addresses, &r->addresses);
	if (net)
		mesh_id_set(out->network.s, net->meta.id);
}

/* A macvlan or ipvlan network has no VNI, and other machines share its subnet. */
static const struct md_network *overlay_of(const struct store *s, const char *server)
{
	CLEAN_FREE char *address = xstrndup(server, strcspn(server, "#"));
	struct ip_addr ip;
	if (ip_addr_parse(address, &ip, NULL))
		return NULL;

	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		for (size_t i = 0; n->vni && i < n->ipam.configs.n; i++)
			if (n->ipam.configs.v[i].subnet && ip_addr_in_subnet(&ip, n->ipam.configs.v[i].subnet))
				return n;
	return NULL;
}

static void put_forward(const struct store *s, const struct md_forward *f, struct dp_dns *o)
{
	struct dp_forward *out = LIST_ADD(&o->forwards);
	str_set(&out->domain, f->domain);

	for (size_t i = 0; i < f->servers.n; i++) {
		const struct md_network *net = overlay_of(s, f->servers.v[i]);
		struct dp_name_server *server = LIST_ADD(&out->servers);
		str_set(&server->address, f->servers.v[i]);
		if (net)
			mesh_id_set(server->network.s, net->meta.id);
	}
}

static bool fill_dns(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_dns *o = ((struct dp_change *)change)->dns;
	const struct md_dns *dns = store_get(s, STORE_DNS, ref->id);
	if (!dns)
		return false;

	LIST_EACH(&dns->records, const struct md_record, r)
		put_record(s, r, o);
	LIST_EACH(&dns->forwards, const struct md_forward, f)
		put_forward(s, f, o);
	return true;
}

static const struct world_kind kinds[] = {
	{ .letter = KIND, .level = STORE_LEVEL_PRIVATE, .list = &world_dataplane, .name = name_dns, .fill = fill_dns },
	{ 0 },
};

static void mark(struct disp *d, const struct store_event *ev)
{
	bool of_network = ev && ev->object == STORE_NETWORK;
	disp_mark_stored(d, KIND, STORE_DNS, of_network ? NULL : ev);
}

/* ---- SRV records ---- */

static void extend_service(const struct store *, const struct md_service *svc, const struct md_network *net,
                           const struct md_labels *labels, struct dp_service *o)
{
	if (labels && !net->spec.ingress && md_srv_parse(smap_get(&svc->spec.labels, MD_LABEL_SRV), &o->srv, NULL))
		smap_clear(&o->srv);
}

static void extend_endpoint(const struct store *s, const struct md_task *t, struct dp_endpoint *o)
{
	const struct md_network *net = store_get(s, STORE_NETWORK, o->network.s);
	struct buf ports = { 0 };
	if (!net || net->spec.ingress || ID_EMPTY(t->service))
		return;

	LIST_EACH(&t->status.listens, const struct md_port, p) {
		bool is_chosen = md_listen_may_vary(p) && md_listen_is_extra(&t->status, p);
		if (p->protocol == MD_PROTO_TCP && !is_chosen)
			buf_printf(&ports, "%s%u", ports.len ? " " : "", p->target);
	}
	if (ports.len)
		o->listens = buf_take_str(&ports);
}

extern const struct route dns_routes[];

const struct feature dns_feature = {
	.admit_service = admit_service,
	.kinds = kinds,
	.mark = mark,
	.extend_service = extend_service,
	.extend_endpoint = extend_endpoint,
	.routes = dns_routes,
};
