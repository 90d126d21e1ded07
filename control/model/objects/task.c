/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/task.h"

#include "base/core/mem.h"
#include "dataplane/state/state.h"
#include "control/model/objects/service.h"

MD_NAMES(md_task_state_names, "new", "allocated", "pending", "assigned", "accepted", "preparing", "ready", "starting",
         "running", "complete", "shutdown", "failed", "rejected", "remove", "orphaned");
static_assert(ARRAY_SIZE(md_task_state_names_text) == MD_TASK_STATE_MAX, "one text a task state");
MD_NAMES(md_traffic_names, "", "starting", "serving");

static const char *const checks[] = { "", "failed", "keeps failing" };
static const struct sch_enum check_names = { checks, ARRAY_SIZE(checks) };
static const char *const replacements[] = { "", "move", "restart" };
static const struct sch_enum replacement_names = { replacements, ARRAY_SIZE(replacements) };

#define T md_container_status
static SCHEMA(SF(1, STR, "ContainerID", container_id, SCH_ALWAYS),
              SF(2, I64, "PID", pid, SCH_ALWAYS),
              SF(3, I64, "ExitCode", exit_code, SCH_ALWAYS));
#undef T

#define T md_port_status
static SCHEMA(SF_LIST(1, "Ports", ports, md_port, 0));
#undef T

#define T md_readiness
static SCHEMA(SF(1, BOOL, "Ready", ready, SCH_ALWAYS),
              SF(2, TIME, "Since", since, 0),
              SF(3, I64, "ExitCode", exit_code, SCH_ALWAYS),
              SF(4, STR, "Output", output, 0));
#undef T

#define T wait_parts
static SCHEMA(SF(1, U32, "fact_len", fact_len, 0),
              SF(2, U32, "advice_at", advice_at, 0),
              SF(3, U32, "detail_at", detail_at, 0),
              SF(4, BOOL, "advises_forget", advises_forget, 0));
#undef T

#define T md_task_status
SCHEMA(SF(1, TIME, "Timestamp", timestamp, SCH_ALWAYS),
       SF_ENUM(2, "State", state, &md_task_state_names, SCH_ALWAYS),
       SF(3, STR, "Message", message, 0),
       SF(4, STR, "Err", err, 0),
       SF_PTR(5, "ContainerStatus", container, md_container_status, 0),
       SF_OBJ(6, "PortStatus", ports, md_port_status, SCH_ALWAYS),
       SF_ENUM(7, "traffic", traffic, &md_traffic_names, SCH_INTERNAL),
       SF(8, STR, "silent", silent, SCH_INTERNAL),
       SF(9, MAP, "anonymous", anonymous, SCH_INTERNAL),
       SF(50, STRS, "folders", folders, SCH_INTERNAL),
       SF(51, STRS, "files", files, SCH_INTERNAL),
       SF(62, STRS, "exposed", exposed, SCH_INTERNAL | SCH_SINCE(24)),
       SF_LIST(12, "listens", listens, md_port, SCH_INTERNAL),
       SF(13, STR, "ingress_ports", ingress_ports, SCH_INTERNAL),
       SF(14, U32, "cause", cause, SCH_INTERNAL),
       SF(60, STR, "subject", subject, SCH_INTERNAL),
       SF_PTR(61, "parts", parts, wait_parts, SCH_INTERNAL),
       SF_LIST(15, "faults", faults, dp_port_state, SCH_INTERNAL),
       SF_ENUM(17, "last_check", last_check, &check_names, SCH_INTERNAL),
       SF_PTR(16, "Readiness", readiness, md_readiness, 0));
#undef T

#define T md_attachment
SCHEMA(SF(1, ID, "NetworkID", network, 0),
       SF(2, STRS, "Addresses", addresses, 0),
       SF(3, STRS, "Aliases", aliases, 0),
       SF_PTR(4, "lan", lan, dp_lan, SCH_INTERNAL));
#undef T

#define T md_task
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, STR, "Name", name, 0),
       SF(3, MAP, "Labels", labels, SCH_ALWAYS),
       SF_OBJ(4, "Spec", spec, md_task_spec, SCH_ALWAYS),
       SF(5, ID, "ServiceID", service, 0),
       SF(6, U64, "Slot", slot, 0),
       SF(7, ID, "NodeID", node, 0),
       SF_OBJ(8, "Status", status, md_task_status, SCH_ALWAYS),
       SF_ENUM(9, "DesiredState", desired_state, &md_task_state_names, SCH_ALWAYS),
       /* control/api writes NetworksAttachments, which has the whole network in each attachment. */
       SF_LIST(10, "attachments", attachments, md_attachment, SCH_INTERNAL),
       SF_LIST(11, "GenericResources", generic, md_generic, 0),
       SF_PTR(12, "JobIteration", job_iteration, md_version, 0),
       SF(13, STR, "service_name", service_name, SCH_INTERNAL),
       SF(14, MAP, "service_labels", service_labels, SCH_INTERNAL),
       SF_OBJ(15, "endpoint", endpoint, md_endpoint_spec, SCH_INTERNAL),
       SF_OBJ(16, "spec_version", spec_version, md_version, SCH_INTERNAL),
       SF(17, BOOL, "drained", drained, SCH_INTERNAL),
       SF(19, BOOL, "moving", old_moving, SCH_INTERNAL),
       SF_ENUM(61, "replacement", replacement, &replacement_names, SCH_INTERNAL),
       SF_PTR(62, "stop_wait", stop_wait, md_stop_wait, SCH_INTERNAL),
       SF(18, BOOL, "known", known, SCH_INTERNAL),
       SF(25, STR, "volume_note", volume_note, SCH_INTERNAL),
       SF(30, ID, "move", move, SCH_INTERNAL),
       SF(26, MAP, "anonymous", anonymous, SCH_INTERNAL),
       SF_LIST(33, "awaited", awaited, md_port, SCH_INTERNAL),
       SF(34, U32, "awaited_s", awaited_s, SCH_INTERNAL),
       SF_LIST(35, "copies", copies, md_stamp, SCH_INTERNAL),
       SF(36, STR, "no_room", no_room, SCH_INTERNAL),
       SF(40, U32, "earlier_http_port", earlier_http_port, SCH_INTERNAL),
       SF_LIST(41, "ejected", ejected, dp_port_state, SCH_INTERNAL),
       SF(42, U32, "weight", weight, SCH_INTERNAL),
       SF(60, STRS, "new_folders", new_folders, SCH_INTERNAL),
       SF(46, STRS, "mounted_files", mounted_files, SCH_INTERNAL),
       SF(71, BOOL, "follows_writer", follows_writer, SCH_INTERNAL | SCH_SINCE(24)),
       SF(43, BOOL, "stays", stays, SCH_INTERNAL),
       SF(73, BOOL, "was_single", was_single, SCH_INTERNAL | SCH_SINCE(24)),
       SF(44, ID, "home", home, SCH_INTERNAL),
       SF(45, U32, "homing", homing, SCH_INTERNAL));
#undef T

#define T md_former
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, ID, "ServiceID", service, 0),
       SF_LIST(3, "Attachments", attachments, md_attachment, 0),
       SF(4, TIME, "ExpiresAt", until, 0));
#undef T

bool md_task_up_to_date(const struct md_task *t, const struct md_service *svc)
{
	return t->spec_version.index == svc->spec_version.index && t->replacement != MD_REPLACEMENT_RESTART;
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

struct wait_parts md_task_wait_parts(const struct md_task *t)
{
	const char *err = t->status.err ?: "";
	const char *message = t->status.message ?: "";
	if (!t->status.parts)
		return (struct wait_parts){ .fact_len = (uint32_t)strlen(err) };

	struct wait_parts parts = *t->status.parts;
	parts.fact_len = (uint32_t)strnlen(err, parts.fact_len);
	parts.advice_at = (uint32_t)strnlen(err, parts.advice_at);
	parts.detail_at = (uint32_t)strnlen(message, parts.detail_at);
	return parts;
}

bool md_task_exited(const struct md_task *t)
{
	enum cause cause = t->status.cause;
	return cause == CAUSE_EXIT || cause == CAUSE_OUT_OF_MEMORY || cause == CAUSE_UNHEALTHY ||
	       cause == CAUSE_TIME_LIMIT;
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
