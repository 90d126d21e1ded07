/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a task and its mounts as the Engine API shows a container. */
#pragma once

#include "control/agent/core/callback.h"
#include "control/model/objects/task.h"
#include "base/os/clock.h"

#define AGENT_PROBES 5
struct agent_probe { /* one run of a health check; wall clock, ns */
	int64_t start, end;
	int code;
	bool late; /* it has exceeded its timeout */
	char *output;
};
struct agent_probes { /* the last runs, oldest first */
	struct agent_probe v[AGENT_PROBES];
	size_t n;
	int failing; /* failed runs in a row */
};

#define AGENT_BRIEF_RUN_NS (120 * NS_PER_SEC)

/* The container of a task. Its id is 64 hex digits. */
struct agent_container {
	char id[65];
	const struct md_task *task; /* borrowed */
	const char *name;           /* "web.1.<task id>" */
	const char *image_id;       /* "sha256:..." */
	enum md_task_state state;   /* as last reported */
	int pid;                    /* 0 when not running */
	int64_t created_at, started_at, finished_at;
	int exit_code;
	bool oom_killed;
	bool restarting;      /* ended; its restart policy runs it again */
	int restarts;         /* by its restart policy, since a user started it */
	uint32_t failed_runs; /* So many runs in a row before this one have failed within AGENT_BRIEF_RUN_NS. */
	bool paused;
	bool fenced;        /* it is the node's fence that has paused it */
	const char *health; /* "", "starting", "healthy", "unhealthy" */
	const struct agent_probes *probes;
	const char *log_path;
	const char *local_addr;         /* "172.18.0.4", of a task without networks; may be NULL */
	const struct str_list *volumes; /* volume names: those of the spec's mounts, then the image's */
};
/* A container's mounts: those of its spec, then the image's volumes. All strings are borrowed. */
struct agent_mount {
	const struct md_mount *spec; /* NULL: a volume of the image */
	enum md_mount_type type;
	const char *name;            /* of the volume; "" for other types */
	const char *driver;          /* of the volume; NULL for other types */
	const char *source, *target; /* source: path on this node */
	bool read_only;
};
void agent_each_mount(struct agent *a, const struct agent_container *c,
                      void (*fn)(void *arg, const struct agent_mount *m), void *arg);

/* The task as the API sees it; c borrows. */
void atask_container(const struct atask *t, struct agent_container *c);
