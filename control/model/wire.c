/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/wire.h"

#include "control/model/move.h"

#define FIELDS(type) static const struct sch_field type##_fields[] =

#define T struct wire_hello
FIELDS(wire_hello){
	SF_OBJ(1, "description", description, &md_node_description_schema, 0),
	SF(2, STR, "meshd_version", meshd_version, 0),
	SF_ENUM(3, "availability", availability, &md_availability_names, 0),
	SF(4, BOOL, "echo", echo, 0),
	SF(5, BOOL, "clone", clone, 0),
};
SCHEMA(wire_hello_schema, wire_hello, wire_hello_fields);
#undef T
#define T struct wire_task_status
FIELDS(wire_task_status){
	SF(1, ID, "task", task, 0),
	SF_OBJ(2, "status", status, &md_task_status_schema, 0),
};
static SCHEMA(wire_task_status_schema, wire_task_status, wire_task_status_fields);
#undef T
#define T struct wire_status
FIELDS(wire_status){
	SF_LIST(1, "tasks", tasks, &wire_task_status_schema, 0),
	SF(2, STRS, "called", called, 0),
	SF(10, STRS, "reached", reached, 0),
	SF(11, STRS, "unreached", unreached, 0),
	SF(12, STRS, "pushed", pushed, 0),
};
SCHEMA(wire_status_schema, wire_status, wire_status_fields);
#undef T
#define T struct wire_ack
FIELDS(wire_ack){ SF(1, U64, "version", version, 0) };
SCHEMA(wire_ack_schema, wire_ack, wire_ack_fields);
#undef T
#define T struct wire_manager
FIELDS(wire_manager){ SF(1, ID, "node", node, 0), SF(2, STR, "addr", addr, 0) };
static SCHEMA(wire_manager_schema, wire_manager, wire_manager_fields);
#undef T
#define T struct wire_welcome
FIELDS(wire_welcome){
	SF(1, I64, "heartbeat_ns", heartbeat_ns, 0),
	SF(2, U32, "data_path_port", data_path_port, 0),
	SF_LIST(3, "managers", managers, &wire_manager_schema, 0),
	SF(4, ID, "leader", leader, 0),
	SF(5, U32, "role", role, 0),
	SF(6, U64, "member", member, 0),
	SF(7, BYTES, "roots", roots, 0),
	SF(8, BOOL, "finds", finds, 0),
	SF(9, BOOL, "loads", loads, 0),
	SF(10, I64, "cert_life_ns", cert_life_ns, 0),
	SF(11, BOOL, "clone", clone, 0),
	SF(15, BOOL, "volumes", volumes, 0),
	SF(16, BOOL, "confirms", confirms, 0),
	SF(20, ID, "epoch", epoch, 0),
};
SCHEMA(wire_welcome_schema, wire_welcome, wire_welcome_fields);
#undef T
#define T struct wire_task
FIELDS(wire_task){
	SF_OBJ(1, "task", task, &md_task_schema, 0),
	SF_LIST(2, "secrets", secrets, &md_secret_schema, 0),
	SF_LIST(3, "configs", configs, &md_config_schema, 0),
};
SCHEMA(wire_task_schema, wire_task, wire_task_fields);
#undef T
#define T struct wire_assign
FIELDS(wire_assign){
	SF(1, U64, "version", version, 0),
	SF(2, BOOL, "snapshot", snapshot, 0),
	SF(3, BOOL, "more", more, 0),
	SF_LIST(4, "tasks", tasks, &wire_task_schema, 0),
	SF(5, STRS, "removed", removed, 0),
	SF_OBJ(6, "net", net, &dp_delta_schema, 0),
	SF_OBJ(7, "door", door, &door_delta_schema, 0),
};
SCHEMA(wire_assign_schema, wire_assign, wire_assign_fields);
#undef T
#define T struct wire_call
FIELDS(wire_call){
	SF(1, STR, "what", what, 0),       SF(2, STRS, "tasks", tasks, 0),   SF(3, BOOL, "out", out, 0),
	SF(4, BOOL, "err", err, 0),        SF(5, BOOL, "follow", follow, 0), SF(6, I64, "since", since, 0),
	SF(7, I64, "until", until, 0),     SF(8, I64, "tail", tail, 0),      SF(9, STRS, "args", args, 0),
	SF(10, BOOL, "packed", packed, 0),
};
SCHEMA(wire_call_schema, wire_call, wire_call_fields);
#undef T
#define T struct wire_log_line
FIELDS(wire_log_line){
	SF(1, ID, "task", task, 0),    SF(2, U32, "stream", stream, 0), SF(3, I64, "time_ns", time_ns, 0),
	SF(4, BYTES, "text", text, 0), SF(5, BOOL, "open", open, 0),
};
SCHEMA(wire_log_line_schema, wire_log_line, wire_log_line_fields);
#undef T
#define T struct wire_end
FIELDS(wire_end){ SF(1, I64, "code", code, 0), SF(2, STR, "text", text, 0) };
SCHEMA(wire_end_schema, wire_end, wire_end_fields);
#undef T
#define T struct wire_run
FIELDS(wire_run){
	SF(1, U64, "number", number, 0),
	SF(2, U32, "op", op, 0),
	SF_OBJ(3, "task", task, &md_task_schema, 0),
};
SCHEMA(wire_run_schema, wire_run, wire_run_fields);
#undef T
#define T struct wire_ran
FIELDS(wire_ran){
	SF(1, U64, "number", number, 0),
	SF(2, I64, "code", code, 0),
	SF(3, STR, "text", text, 0),
};
SCHEMA(wire_ran_schema, wire_ran, wire_ran_fields);
#undef T
#define T struct wire_find
FIELDS(wire_find){ SF(1, U64, "number", number, 0), SF(2, STR, "image", image, 0) };
SCHEMA(wire_find_schema, wire_find, wire_find_fields);
#undef T
#define T struct wire_needs
FIELDS(wire_needs){ SF(1, STRS, "images", images, 0), SF(2, STRS, "nodes", nodes, 0) };
SCHEMA(wire_needs_schema, wire_needs, wire_needs_fields);
#undef T
#define T struct wire_found
FIELDS(wire_found){
	SF(1, U64, "number", number, 0),
	SF(2, STRS, "nodes", nodes, 0),
	SF(3, STR, "id", id, 0),
	SF(4, BOOL, "wait", wait, 0),
	SF(5, STR, "digest", digest, 0),
	SF(6, ID, "origin", origin, 0),
	SF_PTR(7, "needs", needs, &wire_needs_schema, 0),
};
SCHEMA(wire_found_schema, wire_found, wire_found_fields);
#undef T
#define T struct wire_has
FIELDS(wire_has){
	SF(1, STR, "id", id, 0),
	SF(2, BOOL, "pulling", pulling, 0),
	SF(3, STR, "digest", digest, 0),
	SF(4, ID, "origin", origin, 0),
};
SCHEMA(wire_has_schema, wire_has, wire_has_fields);
#undef T
#define T struct wire_holding
FIELDS(wire_holding){
	SF(1, STR, "image", image, 0),        SF(2, STR, "id", id, 0),
	SF(3, U64, "bytes", bytes, 0),        SF(4, BOOL, "in_registry", in_registry, 0),
	SF(5, BOOL, "fetching", fetching, 0), SF(6, STR, "error", error, 0),
	SF(7, BOOL, "nameless", nameless, 0),
};
static SCHEMA(wire_holding_schema, wire_holding, wire_holding_fields);
#undef T
#define T struct wire_holdings
FIELDS(wire_holdings){ SF_LIST(1, "images", images, &wire_holding_schema, 0), SF(2, U64, "room", room, 0) };
SCHEMA(wire_holdings_schema, wire_holdings, wire_holdings_fields);
#undef T
#define T struct wire_load
FIELDS(wire_load){
	SF(1, ID, "ID", service, 0),
	SF(2, U32, "Tasks", tasks, SCH_ALWAYS),
	SF(3, U64, "OpenConnections", open, SCH_ALWAYS),
	SF(4, U64, "MilliConnectionsPerSecond", rate, SCH_ALWAYS),
	SF(5, U64, "MilliCPUs", cpu, SCH_ALWAYS),
	SF(6, U64, "ConnectNanoseconds", connect_ns, SCH_ALWAYS),
	SF(7, U64, "QuietNanoseconds", quiet_ns, 0),
	SF(8, U64, "EndedMilliConnectionsPerSecond", ended, 0),
	SF(9, U64, "WaitingConnections", waiting, 0),
	SF(10, BOOL, "InUse", in_use, 0),
	SF(11, BOOL, "arrivals", arrivals, SCH_INTERNAL),
	SF(12, U64, "arrived", arrived, SCH_INTERNAL),
	SF(13, BOOL, "asked", asked, SCH_INTERNAL),
};
SCHEMA(wire_load_schema, wire_load, wire_load_fields);
#undef T
#define T struct wire_requests
FIELDS(wire_requests){
	SF(1, ID, "ID", service, 0),
	SF(2, U64, "MilliRequestsPerSecond", rate, SCH_ALWAYS),
	SF(3, U64, "AnswerNanoseconds", answer_ns, SCH_ALWAYS),
};
SCHEMA(wire_requests_schema, wire_requests, wire_requests_fields);
#undef T
#define T struct wire_loads
FIELDS(wire_loads){
	SF_LIST(1, "services", services, &wire_load_schema, 0),
	SF_LIST(2, "requests", requests, &wire_requests_schema, 0),
};
SCHEMA(wire_loads_schema, wire_loads, wire_loads_fields);
#undef T
#define T struct wire_volume
FIELDS(wire_volume){
	SF(1, STR, "Name", name, 0),
	SF(2, BOOL, "Empty", empty, 0),
	SF(3, BOOL, "Shared", shared, 0),
	SF(4, I64, "Size", size, 0),
	SF(5, TIME, "CreatedAt", created_at, 0),
	SF(6, TIME, "WrittenAt", written_at, 0),
	SF(7, STRS, "Containers", containers, 0),
	SF(8, BOOL, "Anonymous", anonymous, 0),
	SF(9, BOOL, "Missing", missing, 0),
	SF(10, I64, "Used", used, 0),
	SF(11, TIME, "TakenAt", taken_at, 0),
	SF(12, I64, "Every", every_ns, 0),
	SF_OBJ(13, "stamp", stamp, &md_stamp_schema, SCH_INTERNAL),
	SF(14, STR, "Driver", driver, 0),
	SF(15, BOOL, "Failover", failover, 0),
	SF_OBJ(16, "pass", pass, &md_pass_schema, SCH_INTERNAL),
	SF_LIST(17, "passes", passes, &md_pass_schema, SCH_INTERNAL),
	SF(18, I64, "max_age_ns", max_age_ns, SCH_INTERNAL),
};
SCHEMA(wire_volume_schema, wire_volume, wire_volume_fields);
#undef T
#define T struct wire_data
FIELDS(wire_data){
	SF(1, U32, "Kind", kind, 0),       SF(2, STR, "Name", name, 0),      SF(3, STR, "ID", id, 0),
	SF(4, STR, "Service", service, 0), SF(5, BOOL, "Cached", cached, 0),
};
SCHEMA(wire_data_schema, wire_data, wire_data_fields);
#undef T
#define T struct wire_volumes
FIELDS(wire_volumes){
	SF_LIST(1, "Volumes", volumes, &wire_volume_schema, 0),
	SF(2, BOOL, "Partial", partial, 0),
	SF(3, U64, "number", number, SCH_INTERNAL),
	SF(4, STR, "Standalone", standalone, 0),
	SF_LIST(10, "Data", data, &wire_data_schema, 0),
	SF(20, U64, "armed", armed, SCH_INTERNAL),
	SF(21, U64, "frozen", frozen, SCH_INTERNAL),
};
SCHEMA(wire_volumes_schema, wire_volumes, wire_volumes_fields);
#undef T
static const struct schema empty_schema = { .name = "empty", .size = 1 };

const struct schema *wire_schema(enum wire_kind kind)
{
	switch (kind) {
	case WIRE_HELLO:
		return &wire_hello_schema;
	case WIRE_DESCRIBE:
		return &md_node_description_schema;
	case WIRE_HEARTBEAT:
	case WIRE_LEAVE:
		return &empty_schema;
	case WIRE_STATUS:
		return &wire_status_schema;
	case WIRE_ACK:
		return &wire_ack_schema;
	case WIRE_WELCOME:
	case WIRE_ELSEWHERE:
		return &wire_welcome_schema;
	case WIRE_ASSIGN:
		return &wire_assign_schema;
	case WIRE_RUN:
		return &wire_run_schema;
	case WIRE_RAN:
		return &wire_ran_schema;
	case WIRE_LOAD:
		return &wire_loads_schema;
	case WIRE_VOLUMES:
		return &wire_volumes_schema;
	case WIRE_MOVES:
		return &wire_moves_schema;
	case WIRE_MOVED:
		return &wire_moved_schema;
	case WIRE_FIND:
		return &wire_find_schema;
	case WIRE_FOUND:
		return &wire_found_schema;
	}
	return NULL;
}

void wire_encode(enum wire_kind kind, const struct schema *s, const void *obj, struct buf *out)
{
	buf_put_u8(out, (uint8_t)kind);
	if (obj)
		sch_encode(s, obj, out);
}

int wire_code(int64_t code)
{
	return code <= 0 && code > INT32_MIN ? (int)code : MESH_E_PROTOCOL;
}
