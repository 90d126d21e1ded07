/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   messages between an agent and its manager on an authenticated connection (control/net/net.h).
 * Format: NET_SESSION frames: one byte kind, then the message by its schema. NET_CALL opens a stream with a struct
 *         wire_call; NET_DATA carries its answer, NET_END ends it with a code and a text.
 * Order:  assignments to one node are one ordered stream; a node acknowledges a version when its kernel has it.
 */
#pragma once

#include "control/model/objects/volume_stamp.h"
#include "control/model/routes/delta.h"
#include "dataplane/state/state.h"

enum wire_kind {
	/* agent -> manager */
	WIRE_HELLO = 1, /* struct wire_hello; first message of a session */
	WIRE_DESCRIBE,  /* struct md_node_description, after a change */
	WIRE_HEARTBEAT, /* empty */
	WIRE_STATUS,    /* struct wire_status */
	WIRE_ACK,       /* struct wire_ack */
	WIRE_LEAVE,     /* empty: the node leaves the swarm */
	WIRE_RUN,       /* struct wire_run: an address lease of this node */
	WIRE_FIND,      /* struct wire_find */
	WIRE_LOAD,      /* struct wire_loads */
	WIRE_VOLUMES,   /* struct wire_volumes */
	WIRE_MOVED,     /* struct wire_moved (move.h); only about an order of this manager */
	/* manager -> agent */
	WIRE_WELCOME = 32, /* struct wire_welcome */
	WIRE_ASSIGN,       /* struct wire_assign */
	WIRE_RAN,          /* struct wire_ran */
	WIRE_ELSEWHERE,    /* struct wire_welcome: this manager is not the leader; names the one that is */
	WIRE_FOUND,        /* struct wire_found: the answer to the WIRE_FIND of the same number */
	WIRE_MOVES,        /* struct wire_moves (move.h) */
};

/* These carry whole objects, so they are in hello.h and tasks.h. */
struct wire_hello;
struct wire_status;
struct wire_task;
struct wire_assign;
struct wire_run;

struct wire_ack {
	uint64_t version;
};

struct wire_manager {
	node_id node;
	char *addr; /* host:port */
};
enum wire_role : uint32_t { WIRE_ROLE_UNSAID, WIRE_ROLE_WORKER, WIRE_ROLE_MANAGER };
struct wire_welcome {
	int64_t heartbeat_ns; /* send a heartbeat this often */
	uint32_t data_path_port;
	SCH_LIST(struct wire_manager) managers;
	node_id leader;      /* with WIRE_ELSEWHERE; empty: unknown */
	enum wire_role role; /* that this node should have */
	uint64_t member;     /* Raft id, for a manager */
	struct bytes roots;  /* root certificates to trust, DER; the first one issues certificates */
	/* These are always true. A node of 0.5.0 sends WIRE_FIND, WIRE_LOAD and WIRE_VOLUMES only if they are. */
	bool finds, loads, volumes, confirms;
	int64_t cert_life_ns; /* of new certificates; 0: not said */
	cluster_id epoch;     /* epoch_name(); empty: not said */
	uint32_t level;       /* the manager's store_level_known; 0.5.0 does not say it */
	bool clone; /* another machine is this node: an empty assignment follows, then the end of the connection */
	/* The join is not complete (control/manager/swarm/joins.h). Another welcome follows, or MESH_E_FORBIDDEN. */
	bool joining;
};

#define WIRE_PING "ping" /* wire_call.what; answered by NET_END at once */

/* Opens a stream from manager to agent. */
struct wire_call {
	char *what; /* "logs"; "stats", "seen", "check": answered by JSON, one record per NET_DATA; "image": by a wire_has */
	struct str_list tasks;
	bool out, err, follow;
	int64_t since, until, tail;
	struct str_list args; /* for all but "logs" */
	bool packed;          /* "image" between nodes: the asker can decompress it */
};
/* NET_DATA of "logs". */
struct wire_log_line {
	task_id task;
	uint32_t stream;
	int64_t time_ns;
	struct bytes text;
	bool open; /* no newline follows */
};
/* NET_END. */
struct wire_end {
	int64_t code;
	char *text;
};

/*
 * What a node asks of the store for an address lease. The manager answers each with a WIRE_RAN of the same number:
 * CREATE once the task has its addresses and its node has been confirmed. No node sends START; it only keeps its number.
 */
enum wire_run_op { WIRE_RUN_CREATE, WIRE_RUN_START, WIRE_RUN_RENAME, WIRE_RUN_REMOVE, WIRE_RUN_MAX };
struct wire_ran {
	uint64_t number;
	int64_t code;
	char *text;
};

/* A node asks which others have an image, to fetch it from them instead of its registry. */
struct wire_find {
	uint64_t number;
	char *image;  /* as the task names it; NULL: the node asks for wire_found.needs instead */
	char *volume; /* With this name or path the node asks for wire_found.successor instead. */
};
/* A service has this volume or folder in place of a saved one (control/manager/store/successor.h). */
struct wire_successor {
	char *service, *target;
	char *source;   /* It is a path or the name of a volume, and NULL if there is no successor. */
	bool had_saved; /* This mount is known to have had the saved one. */
	bool same_data; /* The saved folder was the service's, and a node has seen it move to the source. */
	bool guessed;   /* Nothing links the two but their stack. */
};
/* What the cluster needs now (control/manager/store/needed_images.h). */
struct wire_needs {
	struct str_list images; /* as the specs name them */
	struct str_list nodes;  /* ids of those that are ready */
};
struct wire_found {
	uint64_t number;
	struct str_list nodes; /* ids of nodes that have it */
	char *id;              /* of the image, if the name has no digest that tells which it is; a manager has it */
	bool wait;             /* another node is about to have it: ask again */
	char *digest;   /* with id: the image's in the repository of its name; NULL: it did not come from there */
	node_id origin; /* the node on which a user loaded, built or pulled the image; empty: not known */
	struct wire_needs *needs; /* NULL: not asked for, or this manager cannot tell */
	struct wire_successor successor;
};

/* Answer of a node to the leader's call "image", whose first argument is the name. */
struct wire_has {
	char *id;       /* NULL: the node cannot give the image to others */
	bool pulling;   /* from the registry */
	char *digest;   /* as in wire_found */
	node_id origin; /* as in wire_found; empty: this node */
};

/*
 * Answer to the leader's call "holdings", whose arguments are the images that services need. The call "spare" has a node
 * fetch its arguments: "IMAGE", or "IMAGE ID" for a copy without that name. The call "prune-images" has the arguments
 * "filters=JSON", "all", and a wire_needs as "image=NAME" and "node=ID".
 */
struct wire_holding {
	char *image;
	char *id; /* NULL: the node does not have it */
	uint64_t bytes;
	bool nameless; /* it has a copy that does not have this name */
	bool in_registry;
	bool fetching;
	char *error; /* why the call "spare" has failed lately */
};
struct wire_holdings {
	SCH_LIST(struct wire_holding) images;
	uint64_t room; /* bytes that images can take until the disk is nearly full */
};
extern const struct schema wire_needs_schema, wire_holdings_schema;

/* What the tasks of an autoscaled service on a node have to do: sums, of rates in thousandths. */
#define WIRE_LOAD_EVERY (5 * INT64_C(1000000000)) /* ns: a node reports each service at least this often */
struct wire_load {
	service_id service;
	uint32_t tasks;      /* how many were measured */
	uint64_t open;       /* open TCP connections */
	uint64_t rate;       /* new ones a second */
	uint64_t cpu;        /* CPUs in use */
	uint64_t connect_ns; /* mean time to connect; 0: unknown */
	uint64_t quiet_ns;   /* since one of them got a packet or worked for a client; for services that may sleep */
	bool in_use;         /* that was in the last second; the node reports when it ends */
	uint64_t ended;      /* connections that ended in a second */
	uint64_t waiting;    /* open ones that wait for an answer; counted when tasks use all their CPU */
	bool arrivals;       /* always true; a leader of 0.5.0 reads the following only then */
	uint64_t arrived;    /* connections of clients that came since the last look */
	bool asked;          /* clients have used their open connections in the last seconds */
};
/* The requests that a node's proxy sends to the tasks of an autoscaled service, wherever they run. */
struct wire_requests {
	service_id service;
	uint64_t rate;      /* a second, in thousandths; 0: they have ended, and no further report follows */
	uint64_t answer_ns; /* mean time until an answer began */
};
/* What a task that is balanced by load has had to do since the last report, a second ago. */
#define WIRE_TASK_LOOKS 10 /* a second */
struct wire_task_load {
	task_id task;
	uint32_t looks;
	uint64_t open;    /* the sum over those looks of its clients' open TCP connections */
	uint64_t arrived; /* connections that have come */
};
struct wire_loads {
	SCH_LIST(struct wire_load) services;
	SCH_LIST(struct wire_requests) requests;
	SCH_LIST(struct wire_task_load) tasks;
};

/* All named volumes of a node. */
#define WIRE_VOLUMES_MAX 2000
#define WIRE_VOLUME_CONTAINERS_MAX 8
#define WIRE_VOLUMES_CALL                                                                                              \
	"volumes" /* wire_call.what; answered by the same in JSON. Its arguments are paths to look at. */
/* As its only argument: large volumes are not measured now. A node of 0.5.0 takes it for a path, and measures them. */
#define WIRE_VOLUMES_QUICK "/.quick"
struct wire_volume { /* see struct md_volume_copy */
	char *name;
	bool empty, shared, failover;
	bool anonymous; /* of a service's task; managers store it if a service may keep it, or if it is written */
	bool missing; /* no command has removed it, and it is not on the disk; only name, deleted and written are set */
	bool deleted;
	bool file; /* It is reported as shared too, so that an earlier leader binds no task to it. */
	bool written, linked;
	char *moved_from;
	int64_t modified_at; /* This is the latest time of modification of its files, or 0 if they are not measured. */
	int64_t size, used, created_at, written_at, taken_at, every_ns, max_age_ns;
	struct str_list containers;
	struct md_stamp stamp;
	struct md_pass pass;
	struct md_passes passes;
	char *driver;
	char *written_by; /* A restore has brought this anonymous volume with such a label (base/spec/anonymous.h). */
};
/* What a disk has besides the volumes that managers store. */
enum wire_data_kind : uint32_t { WIRE_CONTAINER, WIRE_LOOSE_VOLUME, WIRE_BIND, WIRE_IMAGE };
#define WIRE_DATA_MAX 256 /* of each kind; one more without an id stands for the others */
struct wire_data {
	enum wire_data_kind kind;
	char *name;    /* of a bind mount: its source */
	char *id;      /* of an image */
	char *service; /* that has had the bind mount; NULL: a standalone container */
	bool cached;   /* the node has fetched the image by itself, and no service needs it */
};
/* What a node has at a path about which it was asked. */
#define WIRE_PATHS_MAX 1024
struct wire_path {
	char *path;
	bool has_files; /* Files such as .gitkeep do not count. */
	bool file;
	bool occupied; /* A restore would have to replace something there. */
	int64_t size;  /* These two are of the first files of a large tree. */
	int64_t modified_at;
	char *moved_from;        /* The folder of this path is missing, and its data is here. */
	struct str_list copy_of; /* The data of the folders of these paths is here too, and no older. */
	struct str_list same_as; /* The folders of these paths are the same directory, by a symbolic link or a mount. */
	bool absent;             /* A bind mount of the path would fail. */
	uint64_t digest;         /* Equal files have the same one (folder_digest.h). Version 0.5.0 sends 0. */
	bool empty;              /* It is a directory on a disk of the node, without files, caches or sockets. */
};
struct wire_volumes {
	SCH_LIST(struct wire_volume) volumes;
	bool partial;    /* the node has more than these */
	uint64_t number; /* not 0: the leader answers with WIRE_RAN when it has stored the report and sent WIRE_MOVES */
	char *standalone;       /* Only version 0.5.0 reads this name of one of the containers in data. */
	uint64_t armed, frozen; /* as in struct md_fence */
	SCH_LIST(struct wire_data) data;
	SCH_LIST(struct wire_path) paths;
};
/* These two return NULL if the report, which may be NULL, has no such entry. */
const struct wire_volume *wire_volume_named(const struct wire_volumes *report, const char *name);
const struct wire_path *wire_path_at(const struct wire_volumes *report, const char *path);

extern const struct schema wire_data_schema, wire_path_schema, wire_volume_schema, wire_volumes_schema;
extern const struct schema wire_load_schema, wire_requests_schema, wire_loads_schema;
extern const struct schema wire_run_schema, wire_ran_schema, wire_find_schema, wire_found_schema, wire_has_schema,
	wire_successor_schema;
extern const struct schema wire_hello_schema, wire_status_schema, wire_ack_schema, wire_welcome_schema,
	wire_assign_schema, wire_task_schema, wire_call_schema, wire_log_line_schema, wire_end_schema;

/* Kind byte and object, appended. */
void wire_encode(enum wire_kind kind, const struct schema *s, const void *obj, struct buf *out);
/* Schema of a kind, NULL for unknown ones; heartbeat has an empty schema. */
const struct schema *wire_schema(enum wire_kind kind);
/* An error code that another node sent; MESH_E_PROTOCOL if it cannot be one. */
int wire_code(int64_t code);

/* A node reports a change at once if it is a tenth of the value, and at least so much. */
static inline bool loads_notable(uint64_t was, uint64_t is, uint64_t least)
{
	uint64_t d = was > is ? was - is : is - was;
	return d >= least && d * 10 >= (was > is ? was : is);
}
