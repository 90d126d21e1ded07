/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/stateful/names.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/spec/routes/route.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/model/container/tmpl.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"
#include "control/model/network/lan.h"
#include "control/model/objects/member.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

#define KIND 'm'
#define NAME_BYTES_MAX 63 /* So much fits into a label of DNS, and into the kernel's host name. */
#define CHECKED_SLOTS_MAX 1000
#define SOME_ID "0000000000000000000000000"
#define ADVICE "set a hostname such as db-{{.Task.Slot}}"

/* A name is made of these values and of the spec. */
struct slot {
	const char *service;
	uint64_t number;
	const struct md_node *node; /* It is NULL unless the service is global. */
	const char *task;           /* A lasting name does not depend on this. */
};

/* Returns NULL if the template needs a value that the slot lacks. The caller frees the name. */
static char *name_of(const struct md_service_spec *spec, const struct slot *slot)
{
	char number[24];
	char *name = NULL;
	struct tmpl_vars vars = {
		.service_id = slot->service,
		.service_name = spec->name,
		.service_labels = &spec->labels,
		.task_id = slot->task,
		.task_name = slot->task,
		.task_slot = number,
	};

	snprintf(number, sizeof(number), "%llu", (unsigned long long)slot->number);
	if (slot->node) {
		vars.task_slot = slot->node->meta.id;
		vars.node_id = slot->node->meta.id;
		vars.node_hostname = slot->node->description.hostname;
		vars.node_os = slot->node->description.platform.os;
		vars.node_arch = slot->node->description.platform.architecture;
	}

	if (tmpl_expand_str(&vars, md_hostname_template(&spec->task, &spec->labels), &name, NULL))
		return NULL;
	return name;
}

char *member_name(const struct store *s, const struct md_service *svc, const struct md_member *m)
{
	const struct slot slot = { svc->meta.id, m->slot, store_get(s, STORE_NODE, m->node.s), SOME_ID };

	return name_of(&svc->spec, &slot);
}

/* ---- admission ---- */

static bool is_resolvable(const char *name)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
	size_t n = strlen(name);

	if (!n || n > NAME_BYTES_MAX || strspn(name, allowed) != n)
		return false;
	return name[0] != '.' && name[n - 1] != '.' && !strstr(name, "..");
}

/* taken has the names of the slots before this one. */
static int check_slot(const struct md_service_spec *spec, struct slot slot, struct map *taken, struct mesh_err *err)
{
	slot.task = "first";
	CLEAN_FREE char *name = name_of(spec, &slot);
	slot.task = "second";
	CLEAN_FREE char *next = name_of(spec, &slot);

	if (!name || !streq(name, next))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_STATEFUL ": a member keeps its name, but the hostname '%.100s' "
		                 "changes with its task or node: " ADVICE,
		                 md_hostname_template(&spec->task, &spec->labels));
	if (!is_resolvable(name))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_STATEFUL ": the member's name '%.100s' is not a DNS name of "
		                 "at most %d characters: " ADVICE,
		                 name, NAME_BYTES_MAX);
	if (map_has(taken, name))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_STATEFUL ": several members would have the name '%s': " ADVICE,
		                 name);

	map_put(taken, name, taken);
	return 0;
}

int member_names_admit(const struct md_service_spec *spec, struct mesh_err *err)
{
	static const struct md_node nodes[] = {
		{ .meta.id = "1111111111111111111111111", .description.hostname = (char *)"one" },
		{ .meta.id = "2222222222222222222222222", .description.hostname = (char *)"two" },
	};
	CLEAN_MAP struct map taken = { 0 };

	if (!md_is_stateful(&spec->labels) || !*md_hostname_template(&spec->task, &spec->labels))
		return 0;

	bool global = md_service_mode_of(spec) == MD_MODE_GLOBAL;
	uint64_t slots = MAX(md_service_replicas(spec), 1);
	if (global)
		slots = ARRAY_SIZE(nodes);

	for (uint64_t i = 0; i < slots && i < CHECKED_SLOTS_MAX; i++) {
		const struct slot slot = { .service = SOME_ID, .number = i + 1, .node = global ? &nodes[i] : NULL };
		int rc = check_slot(spec, slot, &taken, err);
		if (rc)
			return rc;
	}
	return 0;
}

/* ---- what nodes get ---- */

static void name_member(const struct world_ref *ref, bool del, void *change)
{
	struct dp_change *c = change;

	*c = (struct dp_change){ .kind = DP_MEMBER, .del = del, .member = XNEW(struct dp_member) };
	mesh_id_set(c->member->id, ref->id);
	mesh_id_set(c->member->network.s, ref->network);
}

static bool fill_member(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_member *o = ((struct dp_change *)change)->member;
	const struct md_member *m = store_get(s, STORE_MEMBER, ref->id);
	const struct md_attachment *attachment = md_member_attachment(m, ref->network);
	if (!attachment)
		return false;

	const struct md_service *svc = store_get(s, STORE_SERVICE, m->service.s);
	if (!svc || !md_is_stateful(&svc->spec.labels))
		return false;

	struct dp_endpoint addresses = { 0 };

	md_endpoint_addresses(attachment, &addresses);
	o->addr = addresses.addr;
	o->addr6 = addresses.addr6;
	o->service = m->service;
	o->rank = (uint32_t)(attachment - m->attachments.v);
	o->name = member_name(s, svc, m);
	return o->name != NULL;
}

const struct world_kind member_names_kinds[] = {
	{ .letter = KIND, .list = &world_dataplane, .name = name_member, .fill = fill_member },
	{ 0 },
};

static void mark_member(struct disp *d, const struct md_member *m)
{
	for (size_t i = 0; m && i < m->attachments.n; i++)
		disp_mark(d, KIND, m->meta.id, m->attachments.v[i].network.s);
}

static bool is_stateful(const struct md_service *svc)
{
	return svc && md_is_stateful(&svc->spec.labels);
}

static bool is_renamed(const struct md_node *old, const struct md_node *new)
{
	if (!old || !new)
		return false;
	return !streq(old->description.hostname, new->description.hostname);
}

/* Can the event change the names of the members of its service or node? */
static bool changes_names(const struct store_event *ev)
{
	if (ev->object == STORE_SERVICE)
		return is_stateful(ev->old) || is_stateful(ev->new);
	return ev->object == STORE_NODE && is_renamed(ev->old, ev->new);
}

void member_names_mark(struct disp *d, const struct store_event *ev)
{
	if (!ev) {
		STORE_EACH(disp_store(d), STORE_MEMBER, struct md_member, m)
			mark_member(d, m);
	} else if (ev->object == STORE_MEMBER) {
		mark_member(d, ev->old);
		mark_member(d, ev->new);
	} else if (changes_names(ev)) {
		const struct md_meta *changed = ev->new ? ev->new : ev->old;

		STORE_EACH(disp_store(d), STORE_MEMBER, struct md_member, m)
			if (streq(m->service.s, changed->id) || streq(m->node.s, changed->id))
				mark_member(d, m);
	}
}

/* Does the virtual IP do more than lead to the service's task? */
static bool steers_clients(const struct str_map *labels)
{
	return md_ready_command(labels) || smap_get(labels, MD_LABEL_SPLIT) || smap_get(labels, MD_LABEL_HTTP_INTERNAL);
}

void member_names_extend_service(const struct store *, const struct md_service *svc, const struct md_network *,
                                 const struct md_labels *, struct dp_service *o)
{
	if (!is_stateful(svc))
		return;

	o->stateful = true;
	if (md_service_mode_of(&svc->spec) == MD_MODE_REPLICATED && md_service_replicas(&svc->spec) == 1)
		o->direct = steers_clients(&svc->spec.labels) ? DP_DIRECT_PEERS : DP_DIRECT_ALL;
}
