/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the Engine API does not show of nodes and services. */
#include "base/core/mem.h"
#include "base/core/version.h"
#include "control/api/mesh/encryption.h"
#include "control/api/mesh/handlers.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

static void write_fallback(struct jw *w, enum cause cause, const char *failure)
{
	if (!cause)
		return;

	jw_kint(w, "DriverCause", cause);
	jw_kstr(w, "DriverFailure", failure ?: "");
}

void api_mesh_node(struct req *r)
{
	struct api_local_state l;
	api_local(r->api, &l);
	struct jw w = jw_begin('{');
	jw_kstr(&w, "NodeID", l.node_id);
	jw_kstr(&w, "Hostname", l.hostname);
	jw_kstr(&w, "NodeAddr", l.node_addr);
	jw_kstr(&w, "State", l.state);
	jw_kstr(&w, "Error", l.error);
	jw_kbool(&w, "Manager", l.manager);
	jw_kstr(&w, "DataPlane", l.data_plane);
	write_fallback(&w, l.driver_cause, l.driver_failure);
	jw_kstr(&w, "Version", mesh_version);
	if (l.disk) {
		jw_key(&w, "Disk");
		md_json_write(&w, &md_disk_schema, l.disk);
	}
	req_reply_close(r, 200, &w);
}

void api_mesh_node_inspect(struct req *r)
{
	const struct md_node *n = need_object(r, STORE_NODE);
	if (!n)
		return;
	const struct md_node_description *d = &n->description;
	struct jw w = jw_begin('{');
	jw_kstr(&w, "ID", n->meta.id);
	jw_kstr(&w, "Hostname", d->hostname);
	jw_kstr(&w, "DataPlane", d->data_plane);
	write_fallback(&w, d->driver_cause, d->driver_failure);
	jw_kstr(&w, "FastPath", d->fast_path);
	jw_kstr(&w, "BulkTCP", d->bulk_tcp);
	jw_kstr(&w, "DataPathAddr", d->data_path_addr);
	jw_key(&w, "WireGuard");
	jw_base64(&w, d->wireguard.p, d->wireguard.n);
	jw_kstr(&w, "NoEncryption", d->clear_why);
	jw_ktime(&w, "KeyCreatedAt", d->key_made);
	jw_kbool(&w, "KeyRenewing", d->key_step > 1);
	encryption_write_pairs(&w, r->store, n);
	jw_kstrs(&w, "HostAddrs", &d->host_addrs);
	jw_kstrs(&w, "Underlay", &d->underlay);
	jw_kopen(&w, "HostPorts", '[');
	for (size_t i = 0; i < d->host_ports.n; i++)
		md_json_write(&w, &md_host_port_schema, &d->host_ports.v[i]);
	jw_close(&w, ']');
	req_reply_close(r, 200, &w);
}

static void put_ports(struct jw *w, const char *key, const struct md_port *v, size_t n)
{
	if (!n)
		return;
	jw_kopen(w, key, '[');
	for (size_t i = 0; i < n; i++) {
		CLEAN_FREE char *text = xasprintf("%u/%s", v[i].target, v[i].protocol == MD_PROTO_UDP ? "udp" : "tcp");
		jw_str(w, v[i].target ? text : "any");
	}
	jw_close(w, ']');
}

static void put_ejected(struct jw *w, const struct md_task *t)
{
	if (!t->ejected.n || !md_task_wanted(t))
		return;
	jw_kopen(w, "Ejected", '[');
	LIST_EACH(&t->ejected, const struct dp_port_state, p) {
		jw_open(w, '{');
		jw_kint(w, "Port", p->port);
		jw_kstr(w, "Reason", dp_port_fault_text(p->fault));
		jw_close(w, '}');
	}
	jw_close(w, ']');
}

static void write_task_traffic(struct jw *w, const struct md_task *t)
{
	int traffic = t->status.traffic;
	jw_open(w, '{');
	jw_kstr(w, "ID", t->meta.id);
	jw_kstr(w, "NodeID", t->node.s);
	jw_kint(w, "Slot", (int64_t)t->slot);
	jw_kstr(w, "State", md_task_state_names.names[t->status.state]);
	jw_kstr(w, "DesiredState", md_task_state_names.names[t->desired_state]);
	jw_kstr(w, "Traffic", traffic == MD_TRAFFIC_NONE ? "none" : md_traffic_names.names[traffic]);
	jw_kbool(w, "Known", t->known);
	put_ports(w, "Listens", t->status.listens.v, t->status.listens.n);
	if (t->status.state <= MD_TASK_STARTING)
		put_ports(w, "Awaited", t->awaited.v, t->awaited.n);
	if (t->status.silent)
		jw_kstr(w, "Silent", t->status.silent);
	put_ejected(w, t);
	if (t->weight)
		jw_kint(w, "Weight", t->weight);
	jw_kbool(w, "Drained", t->drained);
	if (t->stop_wait) {
		jw_key(w, "StopWait");
		md_json_write(w, &md_stop_wait_schema, t->stop_wait);
	}
	/* Clients take a task that is to be restarted for an outdated one. */
	jw_kint(w, "SpecVersion", t->replacement == MD_REPLACEMENT_RESTART ? 0 : (int64_t)t->spec_version.index);
	jw_close(w, '}');
}

void api_mesh_service_inspect(struct req *r)
{
	const struct md_service *sv = need_object(r, STORE_SERVICE);
	if (!sv)
		return;
	struct store_list l = store_tasks_of_service(r->store, sv->meta.id);
	struct jw w = jw_begin('{');
	jw_kstr(&w, "ID", sv->meta.id);
	jw_kstr(&w, "Name", sv->spec.name);
	jw_kint(&w, "SpecVersion", (int64_t)sv->spec_version.index);
	/* Tasks that may still be moved, and tasks that are moving. */
	int64_t left = (int64_t)sv->rebalance;
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		left += md_task_wanted(t) && t->replacement;
	}
	jw_kint(&w, "Rebalance", left);
	jw_kopen(&w, "Tasks", '[');
	for (size_t i = 0; i < l.n; i++)
		write_task_traffic(&w, l.v[i]);
	jw_close(&w, ']');
	req_reply_close(r, 200, &w);
}
