/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what the parts of control/why share: one service with its tasks sorted by state, and how to write a finding.
 *        Each part assesses one kind of evidence.
 * Owner: texts of why_text live as long as the inquiry. A finding's pointer is valid until the next why_add.
 */
#pragma once

#include <sys/param.h>

#include "base/os/clock.h"
#include "control/findings/hooks.h"
#include "control/model/objects/task.h"
#include "control/why/says.h"
#include "control/why/why.h"

#define WHY_LATE_NS (5 * NS_PER_SEC)         /* After this time, a program that listens elsewhere is worth a warning. */
#define WHY_SLOW_START_NS (600 * NS_PER_SEC) /* A start that takes longer counts as one that never ends. */
#define WHY_REACTION_MS 10000 /* A client, the call that it causes and its answer lie within this time. */
#define WHY_LOG_SHOWN 4       /* A finding shows so many lines of a log. */

/* A shell ends with these codes. For a program that a signal has ended, it adds the signal's number to the last one. */
#define WHY_EXIT_NOT_EXECUTABLE 126
#define WHY_EXIT_NOT_FOUND 127
#define WHY_EXIT_SIGNAL 128

struct why_tasks VEC(const struct md_task *);
/* Walks a vector of pointers. */
#define WHY_EACH(l, type, x)                                                                                           \
	for (const type *const *x##_at = (l)->data, *x; x##_at != (l)->data + (l)->len && (x = *x##_at); x##_at++)
#define TASK_EACH(l, t) WHY_EACH(l, struct md_task, t)

/* A finding proposes to add an entry to mesh.allow.to or mesh.allow.from of a service. */
struct why_proposal {
	const char *finding; /* This is the finding's own text, whose address outlasts the sorting. */
	const struct md_service *service;
	const char *label;
	const char *entry; /* It is NULL if the peer is not known. */
};

struct inquiry {
	const struct store *s;
	const struct why_facts *facts;
	int64_t now;
	struct why_answer *out;
	enum why_kind kind; /* New findings get this kind and this name. */
	const char *name;
	struct VEC(char *) texts;
	struct VEC(struct why_proposal) proposals;

	/* The other members are set only in an inquiry about a service. */
	const struct md_service *service;
	const struct md_container_spec *spec; /* It is empty, not NULL, if the service has none. */
	const struct md_task *only;           /* If it is set, only the tasks of its slot count. */
	bool job;
	uint64_t wanted, complete;
	struct why_tasks all;                        /* This includes the tasks that do not count. */
	struct why_tasks running, starting, pending; /* These tasks are wanted. */
	struct why_tasks away;                       /* These tasks are wanted, and their node is absent. */
	struct why_tasks failed;                     /* These have the present spec. The oldest comes first. */
	bool keeps_failing;                          /* A finding says that its tasks fail again and again. */
	bool lookups_fail;                           /* A finding says that name servers fail it. */
	int64_t work_failure_ns;     /* A call, a lookup or the program has last failed so long ago, or 0. */
	int64_t failure_ns;          /* Clients without an alarm have last failed so long ago, or 0. */
	struct str_list wrong_ports; /* Each finding about a wrong port adds "SPLIT:PORT SERVICE". */
};

/* ---- inquiry.c ---- */

/* Declares an inquiry, which ends with its scope. It sorts the tasks of the service. facts, service and only may be NULL. */
#define INQUIRY(q, ...) __attribute__((cleanup(inquiry_fini))) struct inquiry q = inquiry_of(__VA_ARGS__)
struct inquiry inquiry_of(const struct store *s, const struct why_facts *facts, int64_t now,
                          const struct md_service *service, const struct md_task *only);
void inquiry_fini(struct inquiry *q);

struct finding *why_add(struct inquiry *q, int severity, enum finding_code code, const char *fmt, ...)
	MESH_PRINTF(4, 5);
/* Returns whether a finding so far has one of the codes, and at least that severity. */
#define WHY_HAS(q, severity, ...) why_has(q, severity, (const enum finding_code[]){ __VA_ARGS__, FOUND_NONE })
bool why_has(const struct inquiry *q, int severity, const enum finding_code *codes);
/* Adds "meshctl service update FLAGS NAME" for the inquiry's service. */
#define why_update(q, f, ...) finding_update(f, (q)->service->spec.name, NULL, __VA_ARGS__)
/* Returns error number i from the end of the task's log, or NULL unless it came in the task's last seconds. */
const struct why_error *why_last_error(const struct inquiry *q, const struct md_task *t, size_t i);
void why_show_error(struct finding *f, const struct why_error *e);
/* Adds the last errors and the last lines of the log as evidence. After a stack trace, it adds only one line. */
void why_show_log(struct inquiry *q, struct finding *f, const struct md_task *t);

const char *why_text(struct inquiry *q, const char *fmt, ...) MESH_PRINTF(2, 3);
/* Quotes the text as one word of a shell. */
const char *why_quote(struct inquiry *q, const char *text);
#define why_quotef(q, ...) why_quote(q, why_text(q, __VA_ARGS__))
/* Quotes each word from the index from on, and joins them with spaces. */
const char *why_words(struct inquiry *q, const struct str_list *words, size_t from);
/* Joins the first few texts with commas, and counts the rest. */
const char *why_join(struct inquiry *q, const struct str_list *l);
/* Formats a duration, such as "12 s", "3 min" or "2 h". */
const char *why_span(struct inquiry *q, int64_t ns);
const char *why_host(const struct inquiry *q, const char *node);
/* Returns a name such as "web.1 on n2". */
const char *why_task_name(struct inquiry *q, const struct md_task *t);

/* Returns empty facts, never NULL, if the task's node has not reported it. */
const struct why_task *why_facts_of(const struct inquiry *q, const struct md_task *t);
/* Returns the facts of the first running task, or NULL if none runs. */
const struct why_task *why_running_facts(const struct inquiry *q);
/* Returns whether the task is known to have no listening socket. */
bool why_listens_nowhere(const struct why_task *facts);
/* Returns how long a running task has run. */
int64_t why_uptime(const struct inquiry *q, const struct md_task *t);
/* Returns whether the task was made from the present spec of the inquiry's service. */
bool why_has_current_spec(const struct inquiry *q, const struct md_task *t);
/* Returns whether the task has a published port, or gets requests from a proxy. */
bool why_is_server(const struct md_task *t);
/* Returns whether the task has ended without an order to stop, in a way that its kind of service must not. */
bool why_has_failed(const struct md_task *t);
/* A fault is an error if no task runs, and otherwise a warning. */
#define why_severity_by_tasks(q) ((q)->running.len ? FINDING_WARNING : FINDING_ERROR)
/* Returns whether the service is a job that a later change of its stack has left unfinished. */
bool why_is_cancelled(const struct inquiry *q);
/* Searches the last errors and then the log, newest first, for a line with one of the parts. Returns it, or NULL. */
const char *why_log_says(const struct inquiry *q, const struct md_task *t, const char *parts);

struct why_networks VEC(const struct md_network *);
/* Returns the service's networks without ingress. The caller frees the vector. */
struct why_networks why_networks_of(const struct store *s, const struct md_service *service);
const char *why_network_names(struct inquiry *q, const struct md_service *v);

/* ---- the parts ---- */

/* sockets.c */
/* Returns a list such as "127.0.0.1:80, 0.0.0.0:53/udp", or "nothing". */
const char *why_sockets(struct inquiry *q, const struct why_task *t);
/* Returns the socket that takes connections of other tasks to the port, or NULL. */
const struct why_socket *why_reachable_socket(const struct why_task *t, int protocol, uint32_t port);
/* Returns the socket that listens on the port at a loopback address, or NULL. */
const struct why_socket *why_loopback_socket(const struct why_task *t, int protocol, uint32_t port);
const char *why_protocol_name(int protocol);
const char *why_socket_text(struct inquiry *q, const struct why_socket *s);
void why_mend_address(struct inquiry *q, struct finding *f, const struct why_socket *s);
/* Returns whether the task takes connections at this TCP port over IPv4, and not over IPv6. */
bool why_has_only_ipv4(const struct why_task *t, uint32_t port);
/* Rates a port without a listener. elsewhere says that the program listens on another address or port. */
int why_severity_by_age(const struct inquiry *q, const struct md_task *t, bool elsewhere);
/* Returns whether the task may still open its first port, and no client has suffered for that. */
bool why_starts_slowly(const struct inquiry *q, const struct md_task *t);
void why_assess_sockets(struct inquiry *q);

/* health.c */
struct finding *why_unhealthy(struct inquiry *q, int severity, const struct md_task *t);
bool why_has_health_check(const struct inquiry *q, const struct md_task *t);
/* Returns whether the exit code and the output of a check show that its command did not run. output may be NULL. */
bool why_check_cannot_run(int64_t code, const char *output);
void why_assess_health(struct inquiry *q);

/* readiness.c */
/* Returns whether the checks of mesh.ready in the task and in its pod have passed. That is true if there are none. */
bool why_is_ready(const struct inquiry *q, const struct md_task *t);
/* Counts the running tasks that are ready. */
size_t why_count_ready(const struct inquiry *q);
void why_assess_readiness(struct inquiry *q);

/* command.c */
/* Returns NULL if the task has not failed for its command line. */
struct finding *why_bad_command(struct inquiry *q, int severity, const struct md_task *t);
void why_assess_arguments(struct inquiry *q);

/* start.c */
/* Explains a task whose program never ran. */
struct finding *why_not_started(struct inquiry *q, int severity, const struct md_task *t);
/* Sets the remedy for a full disk. */
void why_make_room(struct finding *f, const char *host);

/* exit.c */
/* Explains a task whose program has ended. */
struct finding *why_exited(struct inquiry *q, int severity, const struct md_task *t);

/* guesses.c */
/* Sets the remedy that the task's log suggests. Returns false if it suggests none. */
bool why_guess(struct inquiry *q, struct finding *f, const struct md_task *t);
/* Guesses from one line, as if it had the words of says (says.h). The task must have a container spec. */
bool why_guess_as(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line, const char *says);

/* clue.c */
/* Returns the innermost mount that holds the path. Returns NULL if none does, or if path is NULL. */
const struct md_mount *why_mount_of(const struct md_task *t, const char *path);
struct why_given {
	const char *kind, *name; /* The kind is "secret" or "config". */
	const struct md_file_target *file;
};
/* Returns the secret or config at the path. Its file is NULL if there is none. */
struct why_given why_given_at(struct inquiry *q, const struct md_task *t, const char *path);
/* Adds the command that puts source, owned by uid, in the place of a secret or config. */
void why_give_again(struct inquiry *q, struct finding *f, struct why_given g, const char *source, const char *uid);

/* failures.c */
struct finding *why_failed(struct inquiry *q, int severity, const struct md_task *t);
/* Returns the task that why_assess_failures explains, or NULL. */
const struct md_task *why_worst_failure(struct inquiry *q);
/* Returns the newest task that failed with a spec that was rolled back, or NULL. */
const struct md_task *why_failure_rolled_back(const struct inquiry *q);
void why_assess_failures(struct inquiry *q);
void why_assess_update(struct inquiry *q);

/* placement.c */
void why_assess_placement(struct inquiry *q);
/* Returns whether the task reserves more than the node has without any other task. */
bool why_is_too_small(const struct md_task_spec *spec, const struct md_node *n);

/* drops.c */
void why_assess_service_drops(struct inquiry *q);
void why_assess_node_drops(struct inquiry *q, const char *node);

/* calls.c */
/*
 * Advises flags that add a network, for v and all services that must have its networks: those of its pod and its split.
 * Those that are on the network are left out. network is NULL if it is not known.
 */
void why_add_network(struct inquiry *q, struct finding *f, const struct md_service *v, const struct md_network *network,
                     const char *flags);
void why_assess_calls(struct inquiry *q);

/* lookups.c */
void why_assess_lookups(struct inquiry *q);

/* traffic.c */
void why_assess_paths(struct inquiry *q);
void why_tell_traffic(struct inquiry *q);
/* Adds one line about how traffic reaches the service, for the answer about a stack. */
void why_tell_entries(struct inquiry *q, struct str_list *out);

/* node.c */
/* Sets the remedy for a machine that has shut down. */
void why_await_boot(struct inquiry *q, struct finding *f, const struct md_node *n);
void why_assess_node(struct inquiry *q, const struct md_node *n, const struct findings *doctor);

/* Adds what is wrong with a node for a question about the cluster: its absence, its disk, and the faults that it reports. */
void why_assess_node_briefly(struct inquiry *q, const struct md_node *n);

/* cluster.c */
/* Adds what is wrong with the nodes, and what the features find in the cluster. */
/* Without the doctor's findings, the leader's open alerts stand in for them. */
void why_assess_cluster(struct inquiry *q, const struct findings *doctor);
/* Sets since when the leader has seen each finding. */
void why_date_findings(const struct store *s, struct findings *all);
/* Marks the findings about the service that work under way explains, and adds it to out->undecided if it is. */
void why_mark_unsettled(struct inquiry *q, struct why_answer *out);

/* roots.c */
/* Adds a finding if a task of the service is on a full disk, or writes to a mount with little room. */
void why_assess_disks(struct inquiry *q);
/* Names the services that the node's absence or disk hurts, as evidence of f. */
void why_show_hurt(struct inquiry *q, struct finding *f, const struct md_node *n);
/* Gives the findings about the service the node that causes them as their root. */
void why_blame_nodes(struct inquiry *q);
/* Makes each root the subject at the end of its chain, and removes those that lead to no finding. */
void why_trace_roots(struct findings *all);

/* checked.c */
/* Returns how long ago a proxy has last seen a request to the service succeed, or 0 if none has. */
int64_t why_success_age(const struct inquiry *q);
/* Adds the connections that have failed, unless a finding so far explains them. */
void why_assess_checked(struct inquiry *q);
/* Says in out what was checked of the service, and what was not. */
void why_tell_checked(struct inquiry *q, struct why_answer *out);
/* Says what was checked of the subject as a whole. It is called before the services are assessed. */
void why_tell_checked_subject(struct inquiry *q);

/* errors.c */
/* Returns whether a finding so far about the service is a warning or an error. */
bool why_is_explained(const struct inquiry *q);
/* Adds nothing if why_is_explained holds. */
void why_assess_errors(struct inquiry *q);
/* Returns the last error that a running task has logged, or NULL. */
const struct why_error *why_newest_error(const struct inquiry *q);

/* clients.c */
/* Returns whether failures of its clients recur, on a way on which the service used to answer. */
bool why_clients_fail(const struct inquiry *q);
/* Returns how long ago a client was last answered, or 0. Behind a proxy, only its statuses count. */
int64_t why_served_age(const struct inquiry *q);
/* Returns whether a node remembers that. It takes the entry (history.h). */
bool why_used_to(const struct inquiry *q, char *entry);
/* Returns whether a finding so far says that clients fail. */
bool why_has_harm(const struct inquiry *q);
/* Adds the findings that clients fail outside the proxy, or do not reach it. */
void why_assess_clients(struct inquiry *q);
/* Returns whether the service is behind a proxy, or used to answer at a port. */
bool why_has_clients(const struct inquiry *q);
/* Returns how long ago a client got any byte, or 0. */
int64_t why_answer_age(const struct inquiry *q);
/* Returns the smaller of two ages, of which 0 is unknown. */
int64_t why_newer(int64_t a_ns, int64_t b_ns);

/* seen.c */
/* Adds the service's state to out, and says so if an open alert waits for a success. The findings must be complete. */
void why_tell_state(struct inquiry *q, struct why_answer *out);

/* hidden.c */
/* Adds a finding if the service was given this address for an outside host, and a subnet hides it. Else returns NULL. */
struct finding *why_tell_hidden(struct inquiry *q, int severity, const char *address);
/* Adds a note for each further network of the service that hides such an address. */
void why_assess_hidden(struct inquiry *q);

/* stalled.c */
void why_assess_unread(struct inquiry *q);
void why_assess_stalled(struct inquiry *q);

/* finished.c */
bool why_has_finished(const struct inquiry *q);
void why_tell_finished(struct inquiry *q);
/* Adds a note and returns true if the task has ended to be started afresh. */
bool why_tell_renewed(struct inquiry *q, const struct md_task *t);

/* anonymous.c */
void why_assess_anonymous(struct inquiry *q);

/* labels.c */
void why_assess_labels(struct inquiry *q);

/* limits.c */
struct finding *why_out_of_memory(struct inquiry *q, int severity, const struct md_task *t);
/* Sets the remedy. Returns false if the task has no limit of processes. */
bool why_raise_pids(struct inquiry *q, struct finding *f, const struct md_task *t);
/* Assesses the limits that tasks have reached and survived. */
void why_assess_limits(struct inquiry *q);

/* tables.c */
/* Adds a finding for each node that drops as flow_full while the service fills one of its tables. */
void why_assess_tables(struct inquiry *q);

/* outcomes.c */
/* Returns NULL if the store has no such task on the node that has reported it. */
const struct md_task *why_outcomes_task(const struct inquiry *q, const struct why_outcomes *o);
struct why_failures why_failures_of(const struct task_outcomes *o, const struct outcome_series *s);
/* Returns when the task last got a connection from elsewhere, by the clock of its outcomes, or 0 if it never did. */
uint64_t why_last_client_ms(const struct task_outcomes *o);
/* Returns whether a finding so far says that the program fails. */
bool why_is_failing(const struct inquiry *q);
/* Adds the names of the other services that have accepted connections of its running tasks. */
void why_callees(const struct inquiry *q, struct str_list *out);
void why_assess_connections(struct inquiry *q);
/* Adds to the traffic whom the tasks have called, and who has called them. */
void why_tell_connections(struct inquiry *q);
