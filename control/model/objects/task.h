/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a task: its status, its attachments to networks, and the addresses that it leaves behind. */
#pragma once

#include "control/model/objects/endpoint.h"
#include "control/model/objects/task_spec.h"
#include "control/model/objects/volume_stamp.h"
#include "dataplane/state/port_fault.h"
#include "control/model/objects/stop.h"

/* A task only moves forward in this order. */
enum md_task_state : int {
	MD_TASK_NEW,
	MD_TASK_ALLOCATED, /* has its addresses and ports */
	MD_TASK_PENDING,
	MD_TASK_ASSIGNED,
	MD_TASK_ACCEPTED,
	MD_TASK_PREPARING,
	MD_TASK_READY,
	MD_TASK_STARTING,
	MD_TASK_RUNNING,
	MD_TASK_COMPLETE,
	MD_TASK_SHUTDOWN,
	MD_TASK_FAILED,
	MD_TASK_REJECTED,
	MD_TASK_REMOVE,
	MD_TASK_ORPHANED,
	MD_TASK_STATE_MAX
};
/* internal: is a task ready for traffic (docs/internals/tasks.md#drain)? */
enum md_traffic : int { MD_TRAFFIC_NONE, MD_TRAFFIC_STARTING, MD_TRAFFIC_SERVING, MD_TRAFFIC_MAX };

/* This is the latest health check of a task that has been healthy. Only tasks with mesh.stateful or mesh.ready report it. */
enum md_last_check : int {
	MD_CHECK_PASSED,
	MD_CHECK_FAILED,
	MD_CHECK_KEEPS_FAILING, /* All checks of the last MD_SICK_S seconds have failed. */
};
#define MD_SICK_S 60

struct md_container_status {
	char *container_id;
	int64_t pid;
	int64_t exit_code;
};
struct md_port_status {
	SCH_LIST(struct md_port) ports;
};
/* This is the result of a task's readiness check (control/model/labels/ready.h). */
struct md_readiness {
	bool ready;
	int64_t since; /* The task became ready, or not ready, at this time. */
	int64_t exit_code;
	char *output;
};
struct md_task_status {
	int64_t timestamp;
	enum md_task_state state;
	char *message, *err;
	struct md_container_status *container;
	struct md_port_status ports;
	enum md_traffic traffic;          /* internal: reported by its node */
	char *silent;                     /* internal: "1514/tcp 30000-30100/udp", published ports without a listener */
	struct str_map anonymous;         /* internal: path in the container -> name, of its anonymous volumes */
	struct str_list folders;          /* internal: the sources of its bind mounts for data that it found empty */
	struct str_list files;            /* internal: the sources of its bind mounts that are no directories */
	struct str_list exposed;          /* internal: "80/tcp", the ports that its image exposes */
	SCH_LIST(struct md_port) listens; /* internal: protocol and target of the ports that it listens on */
	/* Internal, behind the front door: the TCP ports of its ingress address, like silent, or "none". NULL: not known. */
	char *ingress_ports;
	enum cause cause;         /* internal: of err or of its wait */
	char *subject;            /* internal: the capability, secret, config or mount that err is about */
	struct wait_parts *parts; /* internal: read them with md_task_wait_parts */
	struct dp_port_states
		faults; /* internal: TCP ports that take no connections, and open ones that listens lacks */
	struct md_readiness *readiness; /* It is NULL until a check has ended. */
	enum md_last_check last_check;  /* internal */
};
struct dp_lan;
struct md_attachment { /* a task's attachment to one network, from the allocator */
	network_id network;
	struct str_list addresses; /* "10.0.2.19/24" */
	struct str_list aliases;
	struct dp_lan *
		lan; /* internal: of a macvlan or ipvlan network; it comes with the addresses, once the task has a node */
};
/* What a task's home means to it (control/manager/orchestrator/placement/home.h). */
enum md_homing : uint32_t { MD_HOME_PREFERRED, MD_HOME_RETURNS, MD_HOME_AWAITED };
/* A task with the present spec may be replaced too. */
enum md_replacement : int {
	MD_REPLACEMENT_NONE,
	MD_REPLACEMENT_MOVE,    /* A new task on another node replaces it once that runs. */
	MD_REPLACEMENT_RESTART, /* A user has restarted it, so it gives way in the order of the service's updates. */
};
struct md_task {
	struct md_meta meta;
	char *name; /* "web.1.<id>", filled for display */
	struct str_map labels;
	struct md_task_spec spec;
	service_id service;
	uint64_t slot; /* 0 for global services */
	node_id node;
	struct md_task_status status;
	enum md_task_state desired_state;
	SCH_LIST(struct md_attachment) attachments;
	SCH_LIST(struct md_generic) generic; /* assigned generic resources */
	struct md_version *job_iteration;
	/* internal: copied from the service when the task is created, for its node */
	char *service_name;
	struct str_map service_labels;
	struct md_endpoint_spec endpoint;
	struct md_version spec_version;
	struct str_map anonymous;      /* the anonymous volumes that it takes over from its slot: path -> name */
	struct str_list new_folders;   /* It has left these behind in a failover, so its node may make them. */
	struct str_list mounted_files; /* Its service has these (service.h). */
	bool follows_writer;           /* It moves to the copy of a path that another replica writes first. */
	enum md_replacement replacement;
	bool old_moving;                /* Only control/migrate reads this. */
	struct md_stop_wait *stop_wait; /* It is NULL unless a stop waits, and for that of an update. */
	bool drained;                   /* every live node has acknowledged that no new connection goes to it */
	bool known;                     /* every live node has acknowledged that it serves */
	char *volume_note; /* says that its volume starts empty although another node has data, or which copy was chosen */
	char move[MESH_ID_LEN + 1]; /* it is prepared for the end of this move (move.h), and has no data yet */
	/* It is starting until it listens on these ports, for awaited_s at most. Target 0 stands for any port. */
	SCH_LIST(struct md_port) awaited;
	uint32_t awaited_s;
	uint32_t earlier_http_port; /* on which the front door reached the task before it; 0: none */
	struct md_stamps copies;    /* of its volumes: its node starts it only on these */
	char *no_room;              /* why it starts after its predecessor has stopped, despite start-first; or NULL */
	struct dp_port_states ejected; /* the faults of its status for which other tasks get its new connections */
	uint32_t weight;               /* percent of an ordinary share, by mesh.balance; 0: 100 */
	bool stays;                    /* it gets no successor while its machine shuts down */
	node_id home;                  /* where its slot ran before a shutdown; may be empty */
	enum md_homing homing;
	bool was_single; /* Its service was scaled out from it alone, and its daemon has been out of reach since. */
};

/* The addresses of a task that was stopped on purpose (control/manager/allocator/former.h). It has the task's id. */
struct md_former {
	struct md_meta meta;
	service_id service;
	SCH_LIST(struct md_attachment) attachments;
	int64_t until;
};

extern const struct sch_enum md_task_state_names, md_traffic_names;
extern const struct schema md_task_status_schema, md_attachment_schema, md_task_schema, md_former_schema;

/* Has the task the service's present spec, and has nobody restarted it? */
bool md_task_up_to_date(const struct md_task *t, const struct md_service *svc);
/* The parts lie within the task's error and message. Without stored parts, the whole error is the fact. */
struct wait_parts md_task_wait_parts(const struct md_task *t);
/* Has it failed with an exit code of its program? */
bool md_task_exited(const struct md_task *t);
/* Has listens this TCP port? Does the task take connections there, even if late, as far as its node knows? */
bool md_status_listens(const struct md_task_status *s, uint32_t port);
bool md_status_answers(const struct md_task_status *s, uint32_t port);
/* The id of the container whose network a standalone one shares, or that an address lease is for; "": none. */
const char *md_task_network_of(const struct md_task *t);
/* How the task was told to attach to a network, by the network's id; NULL: it was not. */
const struct md_network_config *md_task_network(const struct md_task *t, const char *network);
/* Its attachment to a network, by the network's id; NULL: it has none. */
const struct md_attachment *md_task_attachment(const struct md_task *t, const char *network);
/* Has it the capability NET_ADMIN, with which it may be the gateway of other tasks? */
bool md_task_is_router(const struct md_task *t);
/* Has the task ended (COMPLETE or later)? */
static inline bool md_task_ended(const struct md_task *t)
{
	return t->status.state > MD_TASK_RUNNING;
}
/* Should it run, and has it not ended? */
static inline bool md_task_wanted(const struct md_task *t)
{
	return t->desired_state <= MD_TASK_RUNNING && !md_task_ended(t);
}
/* Is it a standalone container (docker run)? */
static inline bool md_task_standalone(const struct md_task *t)
{
	return ID_EMPTY(t->service) && t->spec.attachment != NULL;
}
/* The container's name in docker: "web.1.<task id>", for global services "web.<node id>.<task id>". Caller frees. */
char *md_task_container_name(const struct md_task *t);
/* Is ref the short form "web.1" that service ps prints? name: the container's. */
bool md_task_slot_named(const struct md_task *t, const char *name, const char *ref);
/* Has the task ended by itself: complete, failed or rejected? */
bool md_task_has_result(const struct md_task *t);
/* The slot of a global service's task is its node. */
bool md_task_same_slot(const struct md_task *a, const struct md_task *b);
bool md_task_failed(const struct md_task *t);
