/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  "meshctl why": says what is wrong with a service, task, stack or node, from the store and from the facts that
 *        the nodes have reported (facts.h). Without facts it says what the store alone shows.
 * Owner: an answer owns everything in it (sch_clear); why_subject_fini frees a subject.
 * Pure:  the time is a parameter.
 */
#pragma once

#include "control/findings/finding.h"
#include "control/manager/store/store.h"
#include "control/why/facts.h"
#include "control/why/state.h"

/* What the list of state.h answers for one service. */
struct why_service {
	char *name;
	enum why_state state;
	char *reason;
	int64_t success_ns; /* This is the age of its last success if it is serving, and otherwise 0. */
	bool has_clients;   /* It is behind a proxy, or used to answer at a port. */
	int64_t work_ns; /* It has served or one of its calls was answered so long ago, with no logged error since. */
};

struct why_answer {
	enum why_kind kind;
	char *name, *id;
	bool well; /* No finding is a warning or an error. */
	char *summary;
	enum why_state state; /* Only an answer about a service has a state and a reason. */
	char *reason;
	struct findings findings; /* The worst comes first. */
	struct str_list traffic;
	struct str_list checked, untried;
	struct str_list unknown; /* No question can try these things. */
	/* These subjects (finding_subject) may have a trouble that does not show now, as a job that runs again may. */
	struct str_list undecided;
	SCH_LIST(struct why_service) services;
};
extern const struct schema why_answer_schema;

/* A subject is what a question is about. It holds ids, because the store changes while the nodes answer. */
struct why_subject {
	enum why_kind kind;
	char *name, *id;
	struct str_list services; /* For a service, its own id comes before those of its split. */
	bool only_services;       /* The answer leaves out the faults of nodes and the checks of features. */
	bool brief;               /* The nodes read no logs, so no finding quotes one, and they skip what is costly. */
	struct str_list closely; /* For these ids of services, a brief question gets all but the words of their logs. */
};

/*
 * Finds what a name or id means: a service, else a stack, a node, a task. A kind other than WHY_CLUSTER limits the search
 * to that kind. The empty name means all services. The message of MESH_E_NOT_FOUND suggests a similar name.
 */
[[nodiscard]] int why_subject_find(const struct store *s, const char *name, enum why_kind kind, struct why_subject *out,
                                   struct mesh_err *err);
void why_subject_all(const struct store *s, struct why_subject *out);
void why_subject_fini(struct why_subject *subject);

/* Adds the tasks that nodes should report on to out: task id -> id of its node, which the caller frees. */
void why_choose_tasks(const struct store *s, const struct why_subject *subject, int64_t now, struct map *out);
/* Adds tasks of each service that the reported tasks have called in vain, or while requests to them fail. */
void why_choose_callees(const struct store *s, const struct why_facts *facts, struct map *out);

/* The answer about a node or the cluster takes over the doctor's findings about it. doctor may be NULL. */
void why_assess(const struct store *s, const struct why_subject *subject, const struct why_facts *facts,
                const struct findings *doctor, int64_t now, struct why_answer *out);

/* Returns whether findings with this code are about the calls that a program makes, or the errors that it logs. */
bool why_is_about_work(enum finding_code code);

/* Returns whether this finding of the doctor belongs in an answer about the cluster, and only the doctor can make it. */
bool why_needs_doctor(const struct finding *f);

/* Finds the oldest stored failure of the service's present spec, or returns false. The caller frees out->text. */
bool why_first_failure(const struct store *s, const struct md_service *service, const struct why_facts *facts,
                       struct why_first *out);

/* Returns the rule of a policy that has caused the drop, or NULL. The caller frees it. */
char *why_rule_of_drop(const struct store *s, const struct why_drop *d);

/* Returns whether a node is still preparing or starting a task of the service. */
bool why_is_starting(const struct store *s, const struct md_service *service);

/* Keeps only the services whose running tasks have an anonymous volume that no later task will get. */
void why_keep_anonymous(const struct store *s, struct why_subject *subject);

/* Adds the worst finding of each service to those of the doctor. */
void why_tell_doctor(const struct why_answer *a, struct findings *out);
