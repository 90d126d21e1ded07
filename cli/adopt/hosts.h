/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the machines of an adoption: their daemons, the steps that run there (steps/), and the records on the first one.
 * Owner:  struct adoption owns its fields.
 * Thread: hosts_each gives each machine a thread. Blocks.
 */
#pragma once

#include "cli/adopt/plan/plan.h"
#include "cli/machine/fleet.h"

/* Marks are files on each machine. They say what no daemon can: which of two copies of a volume is the current one. */
#define MARK_MOVED "moved"       /* meshd's, on all machines */
#define MARK_RETURNED "returned" /* Docker's again */
#define MARK_DONE "done"         /* the adoption has ended */
#define RECORD_SURVEY "survey.json"
#define RECORD_PORTS "ports.json"
#define RECORD_BACK "back.json"

enum engine { DOCKER, MESHD, TRIAL, ENGINE_MAX };

struct host {
	struct adoption *a;
	size_t index; /* in the fleet, and in the Machines of a survey */
	struct link {
		struct host *host;
		struct cli c;
	} links[ENGINE_MAX];
	char *target;        /* with its port */
	json_t *look, *info; /* what the step `look` and Docker's /info say */
	json_t *result;      /* of a function of hosts_each */
	int lock;
};
struct adoption {
	struct cli *c;
	struct fleet fleet;
	struct VEC(struct host *) hosts; /* the first is the manager that the user named */
	int (*each)(struct host *h, struct mesh_err *err);
	json_t *record, *record_back; /* NULL: there is none */
	json_t *survey, *plan;
	json_t *probes;  /* plan/probes.h */
	json_t *secrets; /* {id: base64} */
	json_t *tokens;
	struct cli *meshd_manager; /* the one that answered observe_meshd, or NULL; borrowed */
	int64_t stopped_ns;        /* when this run began to stop services; 0: it did not */
	struct mesh_err late;      /* names the services that did not run in time */
	bool tried;                /* a trial has judged the plan's objects */
	bool json;
	const char *on_failure; /* what the user must know if the present step fails */
};

[[nodiscard]] int host_add(struct adoption *a, const char *target, struct mesh_err *err);
void hosts_fini(struct adoption *a);
struct machine *host_machine(const struct host *h);
const char *host_name(const struct host *h);
/* NULL: no machine has this name. */
struct host *host_find(const struct adoption *a, const char *name);
/* Its node in the swarm's survey. */
const json_t *host_node(const struct host *h);
/* The body of a request that makes the machine a node at its address in the swarm. */
json_t *host_node_request(const struct host *h);
bool host_in_swarm(const struct host *h);
/* Runs fn for all machines at once. The error is that of the first which failed. */
[[nodiscard]] int hosts_each(struct adoption *a, int (*fn)(struct host *, struct mesh_err *), struct mesh_err *err);
size_t hosts_in_swarm(const struct adoption *a);
size_t hosts_marked(const struct adoption *a, const char *mark);
[[nodiscard]] int host_look(struct host *h, struct mesh_err *err);
/* Keeps other adoptions away from the machine until this process ends. */
[[nodiscard]] int host_lock(struct host *h, struct mesh_err *err);

/* A client of one of the machine's daemons. */
struct cli *host_api(struct host *h, enum engine e);
struct cli *manager_api(struct adoption *a, enum engine e);
/* The next request connects anew, as it must after a restart of the daemon. */
void host_disconnect(struct host *h, enum engine e);

/* Runs call, which is shell code, with the words (may be NULL) as further arguments. out (may be NULL) gets its JSON. */
[[nodiscard]] int host_step(struct host *h, const char *call, const struct str_list *words, json_t **out,
                            struct mesh_err *err);
/* The same with one word, or NULL. */
[[nodiscard]] int host_do(struct host *h, const char *call, const char *word, struct mesh_err *err);
/* As host_step, on this computer. */
[[nodiscard]] int local_step(const char *call, const struct str_list *words, json_t **out, struct mesh_err *err);
[[nodiscard]] int record_store(struct adoption *a, const char *name, const json_t *value, struct mesh_err *err);

void adoption_say(struct adoption *a, const char *fmt, ...) MESH_PRINTF(2, 3);
/* Prints the plan and asks, then locks the machines. Returns 1 if the command ends here without an error. */
[[nodiscard]] int adoption_confirm(struct adoption *a, const char *question, struct mesh_err *err);
/* Only asks. Fails with the words of `refused` unless the user agrees. */
[[nodiscard]] int adoption_ask(struct adoption *a, const char *question, const char *refused, struct mesh_err *err);
/* Calls check until it returns 0. After that many seconds its last error counts. */
[[nodiscard]] int adoption_await(struct adoption *a, double seconds,
                                 int (*check)(struct adoption *, void *, struct mesh_err *), void *arg,
                                 struct mesh_err *err);
