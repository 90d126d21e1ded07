/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/wire/wire.h"

#include "base/core/mem.h"
#include "control/model/objects/node.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/task.h"
#include "control/model/volumes/move.h"
#include "control/model/wire/hello.h"
#include "control/model/wire/tasks.h"

#define T wire_hello
SCHEMA(SF_OBJ(1, "description", description, md_node_description, 0),
       SF(2, STR, "meshd_version", meshd_version, 0),
       SF_ENUM(3, "availability", availability, &md_availability_names, 0),
       SF(4, BOOL, "echo", echo, 0),
       SF(5, BOOL, "clone", clone, 0));
#undef T
#define T wire_task_status
static SCHEMA(SF(1, ID, "task", task, 0), SF_OBJ(2, "status", status, md_task_status, 0));
#undef T
#define T wire_status
SCHEMA(SF_LIST(1, "tasks", tasks, wire_task_status, 0),
       SF(2, STRS, "called", called, 0),
       SF(10, STRS, "reached", reached, 0),
       SF(11, STRS, "unreached", unreached, 0),
       SF(12, STRS, "pushed", pushed, 0),
       SF(20, BOOL, "farewell", farewell, 0));
#undef T
#define T wire_ack
SCHEMA(SF(1, U64, "version", version, 0));
#undef T
#define T wire_manager
static SCHEMA(SF(1, ID, "node", node, 0), SF(2, STR, "addr", addr, 0));
#undef T
#define T wire_welcome
SCHEMA(SF(1, I64, "heartbeat_ns", heartbeat_ns, 0),
       SF(2, U32, "data_path_port", data_path_port, 0),
       SF_LIST(3, "managers", managers, wire_manager, 0),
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
       SF(21, U32, "level", level, 0),
       SF(22, BOOL, "joining", joining, 0));
#undef T
#define T wire_task
SCHEMA(SF_OBJ(1, "task", task, md_task, 0),
       SF_LIST(2, "secrets", secrets, md_secret, 0),
       SF_LIST(3, "configs", configs, md_config, 0));
#undef T
#define T wire_assign
SCHEMA(SF(1, U64, "version", version, 0),
       SF(2, BOOL, "snapshot", snapshot, 0),
       SF(3, BOOL, "more", more, 0),
       SF_LIST(4, "tasks", tasks, wire_task, 0),
       SF(5, STRS, "removed", removed, 0),
       SF_OBJ(6, "net", net, dp_delta, 0),
       SF_OBJ(7, "door", door, door_delta, 0));
#undef T
#define T wire_call
SCHEMA(SF(1, STR, "what", what, 0),
       SF(2, STRS, "tasks", tasks, 0),
       SF(3, BOOL, "out", out, 0),
       SF(4, BOOL, "err", err, 0),
       SF(5, BOOL, "follow", follow, 0),
       SF(6, I64, "since", since, 0),
       SF(7, I64, "until", until, 0),
       SF(8, I64, "tail", tail, 0),
       SF(9, STRS, "args", args, 0),
       SF(10, BOOL, "packed", packed, 0));
#undef T
#define T wire_log_line
SCHEMA(SF(1, ID, "task", task, 0),
       SF(2, U32, "stream", stream, 0),
       SF(3, I64, "time_ns", time_ns, 0),
       SF(4, BYTES, "text", text, 0),
       SF(5, BOOL, "open", open, 0));
#undef T
#define T wire_end
SCHEMA(SF(1, I64, "code", code, 0), SF(2, STR, "text", text, 0));
#undef T
#define T wire_run
SCHEMA(SF(1, U64, "number", number, 0), SF(2, U32, "op", op, 0), SF_OBJ(3, "task", task, md_task, 0));
#undef T
#define T wire_ran
SCHEMA(SF(1, U64, "number", number, 0), SF(2, I64, "code", code, 0), SF(3, STR, "text", text, 0));
#undef T
#define T wire_find
SCHEMA(SF(1, U64, "number", number, 0), SF(2, STR, "image", image, 0), SF(3, STR, "volume", volume, 0));
#undef T
#define T wire_successor
SCHEMA(SF(1, STR, "Service", service, 0),
       SF(2, STR, "Target", target, 0),
       SF(3, STR, "Source", source, 0),
       SF(4, BOOL, "HadSaved", had_saved, 0),
       SF(5, BOOL, "SameData", same_data, 0),
       SF(6, BOOL, "Guessed", guessed, 0));
#undef T
#define T wire_needs
SCHEMA(SF(1, STRS, "images", images, 0), SF(2, STRS, "nodes", nodes, 0));
#undef T
#define T wire_found
SCHEMA(SF(1, U64, "number", number, 0),
       SF(2, STRS, "nodes", nodes, 0),
       SF(3, STR, "id", id, 0),
       SF(4, BOOL, "wait", wait, 0),
       SF(5, STR, "digest", digest, 0),
       SF(6, ID, "origin", origin, 0),
       SF_PTR(7, "needs", needs, wire_needs, 0),
       SF_OBJ(8, "successor", successor, wire_successor, 0));
#undef T
#define T wire_has
SCHEMA(SF(1, STR, "id", id, 0),
       SF(2, BOOL, "pulling", pulling, 0),
       SF(3, STR, "digest", digest, 0),
       SF(4, ID, "origin", origin, 0));
#undef T
#define T wire_holding
static SCHEMA(SF(1, STR, "image", image, 0),
              SF(2, STR, "id", id, 0),
              SF(3, U64, "bytes", bytes, 0),
              SF(4, BOOL, "in_registry", in_registry, 0),
              SF(5, BOOL, "fetching", fetching, 0),
              SF(6, STR, "error", error, 0),
              SF(7, BOOL, "nameless", nameless, 0));
#undef T
#define T wire_holdings
SCHEMA(SF_LIST(1, "images", images, wire_holding, 0), SF(2, U64, "room", room, 0));
#undef T
#define T wire_load
SCHEMA(SF(1, ID, "ID", service, 0),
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
       SF(13, BOOL, "asked", asked, SCH_INTERNAL));
#undef T
#define T wire_requests
SCHEMA(SF(1, ID, "ID", service, 0),
       SF(2, U64, "MilliRequestsPerSecond", rate, SCH_ALWAYS),
       SF(3, U64, "AnswerNanoseconds", answer_ns, SCH_ALWAYS));
#undef T
#define T wire_task_load
static SCHEMA(SF(1, ID, "task", task, 0), SF(2, U32, "looks", looks, 0), SF(3, U64, "open", open, 0), SF(4, U64, "arrived", arrived, 0));
#undef T
#define T wire_loads
SCHEMA(SF_LIST(1, "services", services, wire_load, 0),
       SF_LIST(2, "requests", requests, wire_requests, 0),
 SF_LIST(3, "tasks", tasks, wire_task_load, 0));
#undef T
#define T wire_volume
SCHEMA(SF(1, STR, "Name", name, 0),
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
       SF_OBJ(13, "stamp", stamp, md_stamp, SCH_INTERNAL),
       SF(14, STR, "Driver", driver, 0),
       SF(15, BOOL, "Failover", failover, 0),
       SF_OBJ(16, "pass", pass, md_pass, SCH_INTERNAL),
       SF_LIST(17, "passes", passes, md_pass, SCH_INTERNAL),
       SF(18, I64, "max_age_ns", max_age_ns, SCH_INTERNAL),
       SF(19, BOOL, "Deleted", deleted, 0),
       SF(20, BOOL, "File", file, 0),
       SF(21, BOOL, "Written", written, 0),
       SF(22, STR, "MovedFrom", moved_from, 0),
       SF(24, BOOL, "Linked", linked, 0),
       SF(25, STR, "written_by", written_by, SCH_INTERNAL),
       SF(23, TIME, "ModifiedAt", modified_at, 0));
#undef T
#define T wire_path
SCHEMA(SF(1, STR, "Path", path, 0),
       SF(2, BOOL, "HasFiles", has_files, 0),
       SF(3, BOOL, "Occupied", occupied, 0),
       SF(4, I64, "Size", size, 0),
       SF(5, TIME, "ModifiedAt", modified_at, 0),
       SF(6, STR, "MovedFrom", moved_from, 0),
       SF(7, BOOL, "File", file, 0),
       SF(8, STRS, "SameAs", same_as, 0),
       SF(9, BOOL, "Absent", absent, 0),
       SF(14, STRS, "CopyOf", copy_of, 0),
       SF(16, U64, "Digest", digest, 0),
       SF(23, BOOL, "empty", empty, SCH_INTERNAL));
#undef T
#define T wire_data
SCHEMA(SF(1, U32, "Kind", kind, 0),
       SF(2, STR, "Name", name, 0),
       SF(3, STR, "ID", id, 0),
       SF(4, STR, "Service", service, 0),
       SF(5, BOOL, "Cached", cached, 0));
#undef T
#define T wire_volumes
SCHEMA(SF_LIST(1, "Volumes", volumes, wire_volume, 0),
       SF(2, BOOL, "Partial", partial, 0),
       SF(3, U64, "number", number, SCH_INTERNAL),
       SF(4, STR, "Standalone", standalone, 0),
       SF_LIST(10, "Data", data, wire_data, 0),
       SF_LIST(11, "Paths", paths, wire_path, 0),
       SF(20, U64, "armed", armed, SCH_INTERNAL),
       SF(21, U64, "frozen", frozen, SCH_INTERNAL));
#undef T
static const struct schema empty_schema = { .name = "empty", .size = 1 };

const struct wire_volume *wire_volume_named(const struct wire_volumes *report, const char *name)
{
	for (size_t i = 0; report && i < report->volumes.n; i++)
		if (streq(report->volumes.v[i].name, name))
			return &report->volumes.v[i];
	return NULL;
}

const struct wire_path *wire_path_at(const struct wire_volumes *report, const char *path)
{
	for (size_t i = 0; report && i < report->paths.n && i < WIRE_PATHS_MAX; i++)
		if (streq(report->paths.v[i].path, path))
			return &report->paths.v[i];
	return NULL;
}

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
