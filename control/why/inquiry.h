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

#define WHY_LATE_NS (5 * NS_PER_SEC) /* until a program that listens elsewhere is worth a warning */
#define WHY_LOG_SHOWN 4              /* lines of a log in a finding */

struct why_tasks VEC(const struct md_task *);
/* Walks a vector of pointers. */
#define WHY_EACH(l, type, x)                                                                                           \
	for (const type *const *x##_at = (l)->data, *x; x##_at != (l)->data + (l)->len && (x = *x##_at); x##_at++)
#define TASK_EACH(l, t) WHY_EACH(l, struct md_task, t)

struct inquiry {
	const struct store *s;
	const struct why_facts *facts;
	int64_t now;
	struct why_answer *out;
	enum why_kind kind; /* of new findings, and their name */
	const char *name;
	struct VEC(char *) texts;
	/* Of a service: */
	const struct md_service *service;
	const struct md_container_spec *spec; /* never NULL */
	const struct md_task *only;           /* only the tasks of its slot count; NULL: all */
	bool job;
	uint64_t wanted, complete;
	struct why_tasks all;                              /* also those that do not count */
	struct why_tasks running, starting, pending, away; /* wanted tasks; away: on an absent node */
	struct why_tasks failed;                           /* of the present spec, oldest first */
	struct str_list wrong_ports; /* "SPLIT:PORT SERVICE", of each that a finding has in its text */
};

/* ---- inquiry.c ---- */

/* Declares an inquiry, which ends with its scope. It sorts the tasks of the service. facts, service and only may be NULL. */
#define INQUIRY(q, ...) __attribute__((cleanup(inquiry_fini))) struct inquiry q = inquiry_of(__VA_ARGS__)
struct inquiry inquiry_of(const struct store *s, const struct why_facts *facts, int64_t now,
                          const struct md_service *service, const struct md_task *only);
void inquiry_fini(struct inquiry *q);

struct finding *why_add(struct inquiry *q, int severity, enum finding_code code, const char *fmt, ...)
	MESH_PRINTF(4, 5);
/* Has a finding so far one of the codes, and at least that severity? */
#define WHY_HAS(q, severity, ...) why_has(q, severity, (const enum finding_code[]){ __VA_ARGS__, FOUND_NONE })
bool why_has(const struct inquiry *q, int severity, const enum finding_code *codes);
/* Adds "meshctl service update FLAGS NAME" for the inquiry's service. */
#define why_update(q, f, ...) finding_update(f, (q)->service->spec.name, NULL, __VA_ARGS__)
/* Error number i from the end of the task's log, if it came in the task's last seconds; else NULL. */
const struct why_error *why_last_error(const struct inquiry *q, const struct md_task *t, size_t i);
void why_show_error(struct finding *f, const struct why_error *e);
/* Adds those errors and the log's last lines; after a stack trace only one. */
void why_show_log(struct inquiry *q, struct finding *f, const struct md_task *t);

const char *why_text(struct inquiry *q, const char *fmt, ...) MESH_PRINTF(2, 3);
/* The text as one word of a shell; the words from number "from" on, each as one word. */
const char *why_quote(struct inquiry *q, const char *text);
#define why_quotef(q, ...) why_quote(q, why_text(q, __VA_ARGS__))
const char *why_words(struct inquiry *q, const struct str_list *words, size_t from);
const char *why_join(struct inquiry *q, const struct str_list *l);
/* "12 s", "3 min", "2 h" */
const char *why_span(struct inquiry *q, int64_t ns);
const char *why_host(const struct inquiry *q, const char *node);
/* "web.1 on n2" */
const char *why_task_name(struct inquiry *q, const struct md_task *t);
/* Never NULL: all is empty if the task's node has not reported it. */
const struct why_task *why_facts_of(const struct inquiry *q, const struct md_task *t);
/* Those of the first task that runs; NULL: none does. */
const struct why_task *why_running_facts(const struct inquiry *q);
/* How long a task that runs has done so. */
int64_t why_uptime(const struct inquiry *q, const struct md_task *t);
/* Has the task a published port or a name? */
bool why_is_server(const struct md_task *t);
/* Has the task ended without an order to stop, and is that a failure for its kind of service? */
bool why_has_failed(const struct md_task *t);
/* A fault is an error if no task runs, and otherwise a warning. */
#define why_severity_by_tasks(q) ((q)->running.len ? FINDING_WARNING : FINDING_ERROR)
/* Is the service a job that a later change of its stack has left unfinished? */
bool why_is_cancelled(const struct inquiry *q);
/* One of the last errors, or else the last line of the task's log, that has one of the parts; NULL: none. */
const char *why_log_says(const struct inquiry *q, const struct md_task *t, const char *parts);
/* The service's networks without ingress. The caller frees the vector. */
struct why_networks VEC(const struct md_network *);
struct why_networks why_networks_of(const struct store *s, const struct md_service *service);
const char *why_network_names(struct inquiry *q, const struct md_service *v);

/* ---- the parts ---- */

/* sockets.c: "127.0.0.1:80, 0.0.0.0:53/udp", or "nothing". */
const char *why_sockets(struct inquiry *q, const struct why_task *t);
/* The socket that takes connections of other tasks to a port; loopback: one that takes only its own. NULL: none. */
const struct why_socket *why_socket_at(const struct why_task *t, int protocol, uint32_t port, bool loopback);
const char *why_protocol_name(int protocol);
const char *why_socket_text(struct inquiry *q, const struct why_socket *s);
void why_mend_address(struct inquiry *q, struct finding *f, const struct why_socket *s);
/* Does the task take connections at this TCP port over IPv4, and not over IPv6? */
bool why_has_only_ipv4(const struct why_task *t, uint32_t port);
int why_severity_by_age(int64_t up, bool elsewhere);
void why_assess_sockets(struct inquiry *q);

/* node.c: sets the remedy for a machine that has shut down. */
void why_await_boot(struct inquiry *q, struct finding *f, const struct md_node *n);

/* health.c */
struct finding *why_unhealthy(struct inquiry *q, int severity, const struct md_task *t);
bool why_has_health_check(const struct inquiry *q, const struct md_task *t);
void why_assess_health(struct inquiry *q);

/* command.c: NULL if the task has not failed for its command line. */
struct finding *why_bad_command(struct inquiry *q, int severity, const struct md_task *t);
void why_assess_arguments(struct inquiry *q);

/* start.c: a task whose program never ran. */
struct finding *why_not_started(struct inquiry *q, int severity, const struct md_task *t);
/* Sets the remedy for a full disk. */
void why_make_room(struct finding *f, const char *host);

/* exit.c: a task whose program has ended. */
struct finding *why_exited(struct inquiry *q, int severity, const struct md_task *t);

/* guesses.c: sets the remedy that the task's log suggests. False: it suggests none. */
bool why_guess(struct inquiry *q, struct finding *f, const struct md_task *t);
/* The same for one line, by the rows for the words says. The task has a container spec. */
bool why_guess_as(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line, const char *says);

/* clue.c */
/* The innermost mount that holds the path; NULL: none does, or path is NULL. */
const struct md_mount *why_mount_of(const struct md_task *t, const char *path);
struct why_given {
	const char *kind, *name; /* "secret" or "config" */
	const struct md_file_target *file;
};
/* Its file is NULL if the path is neither a secret nor a config. */
struct why_given why_given_at(struct inquiry *q, const struct md_task *t, const char *path);
/* Adds the command that puts source, owned by uid, in the place of a secret or config. */
void why_give_again(struct inquiry *q, struct finding *f, struct why_given g, const char *source, const char *uid);

/* failures.c */
struct finding *why_failed(struct inquiry *q, int severity, const struct md_task *t);
/* The task that why_assess_failures explains, and the newest that failed with a spec that was rolled back. NULL: none. */
const struct md_task *why_worst_failure(struct inquiry *q);
const struct md_task *why_failure_rolled_back(const struct inquiry *q);
void why_assess_failures(struct inquiry *q);
void why_assess_update(struct inquiry *q);

/* placement.c */
void why_assess_placement(struct inquiry *q);

/* drops.c: those of the inquiry's service, or else of the node. */
void why_assess_drops(struct inquiry *q, const char *node);
/* Sets the remedy for a call that mesh.allow.to (outbound) or another rule forbids. from and to may be NULL. */
void why_allow(struct inquiry *q, struct finding *f, const struct md_service *from, const struct md_service *to,
               bool outbound);
/* "LABEL=A,B,NAME" for a shell, if the service's label allows A and B. */
const char *why_label_with(struct inquiry *q, const struct md_service *v, const char *label, const char *name);

/* calls.c */
/*
 * Advises flags that add a network, for v and all services that must have its networks: those of its pod and its split.
 * Those that are on the network are left out. network is NULL if it is not known.
 */
void why_add_network(struct inquiry *q, struct finding *f, const struct md_service *v, const struct md_network *network,
                     const char *flags);
void why_assess_calls(struct inquiry *q);

/* traffic.c */
void why_assess_paths(struct inquiry *q);
void why_tell_traffic(struct inquiry *q);
/* The same in one line, for a stack. */
void why_tell_entries(struct inquiry *q, struct str_list *out);

/* node.c */
void why_assess_node(struct inquiry *q, const struct md_node *n, const struct findings *doctor);

/* checked.c */
/* How long ago a proxy has last seen a request to the service succeed; 0: never. */
int64_t why_success_age(const struct inquiry *q);
/* Adds the connections that have failed, unless a finding so far explains them. */
void why_assess_checked(struct inquiry *q);
/* Says in out what was checked of the service, and what was not. */
void why_tell_checked(struct inquiry *q, struct why_answer *out);
/* The same for the subject as a whole, before its services. */
void why_tell_checked_subject(struct inquiry *q);

/* errors.c */
/* Is a finding so far about the service a warning or an error? */
bool why_is_explained(const struct inquiry *q);
/* Adds nothing if one is. */
void why_assess_errors(struct inquiry *q);
void why_assess_stalled(struct inquiry *q);
/* The last one that a running task has logged; traced: with a stack trace. NULL: none. */
const struct why_error *why_newest_error(const struct inquiry *q, bool traced);

/* finished.c */
bool why_has_finished(const struct inquiry *q);
void why_tell_finished(struct inquiry *q);
/* Adds a note and returns true if the task is a worker that has ended to be started afresh. */
bool why_tell_renewed(struct inquiry *q, const struct md_task *t);

/* anonymous.c */
void why_assess_anonymous(struct inquiry *q);

/* labels.c */
void why_assess_labels(struct inquiry *q);

/* limits.c */
struct finding *why_out_of_memory(struct inquiry *q, int severity, const struct md_task *t);
/* Sets the remedy. False: the task has no limit of processes. */
bool why_raise_pids(struct inquiry *q, struct finding *f, const struct md_task *t);
/* Assesses the tasks that live on. */
void why_assess_limits(struct inquiry *q);

/* outcomes.c */
/* NULL: the store has no such task on the node that has reported it. */
const struct md_task *why_outcomes_task(const struct inquiry *q, const struct why_outcomes *o);
/* When the task last got a connection from elsewhere, by the clock of its outcomes; 0: never. */
uint64_t why_last_client_ms(const struct task_outcomes *o);
/* Did a failure of this age come with the task's last client? Then no success has replaced it. */
bool why_hit_last_client(const struct inquiry *q, const struct md_task *t, int64_t age_ns);
/* Has a finding so far said that the program fails? */
bool why_is_failing(const struct inquiry *q);
/* Adds the names of the other services that have accepted connections of its running tasks. */
void why_callees(const struct inquiry *q, struct str_list *out);
void why_assess_connections(struct inquiry *q);
/* Adds to the traffic whom the tasks have called, and who has called them. */
void why_tell_connections(struct inquiry *q);
