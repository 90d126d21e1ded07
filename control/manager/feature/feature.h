/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  all that the daemon knows of features. Each fills in the hooks that it needs and leaves the others NULL.
 *        A hook of all features is called in the order of their table.
 * Pure:  so are the functions here. What a feature stores and sends is part of control/model, so every build reads all of it.
 */
#pragma once

#include "control/manager/store/store.h"

struct admission;
struct listened;
struct orch;
struct disp;
struct dp_endpoint;
struct dp_node;
struct dp_service;
struct exposure;
struct reconcile;
struct secret_removal;
struct md_labels;
struct wire_loads;
struct wire_moved;
struct wire_volumes;
struct world_kind;

/* A feature on the leader. It begins anew with each leader. */
struct feature_ctx {
	const struct feature *feature;
	struct orch *orch;
	/* When it needs a step; the feature sets it. 0: now, as at first, after a refusal and when the clock is set back. */
	int64_t due;
	void *data; /* its own state: feature.size bytes, zero at first */
};

enum spec_origin { SPEC_CREATED, SPEC_UPDATED, SPEC_DEPLOYED /* from a stack's file */, SPEC_ROLLED_BACK };

/* A service or a task has a trait if any feature says so. */
enum service_trait {
	SERVICE_SLEEPS,     /* its slots may be without a task until a client comes */
	SERVICE_EXCLUSIVE,  /* a task must have ended before the next one of its slot starts */
	SERVICE_ONE_WRITER, /* the same if the next one runs on another node */
	SERVICE_BOUND,      /* its tasks cannot change their nodes */
	SERVICE_NUMBERED,   /* its slots are not alike, so scaling down removes the highest numbers */
};
enum task_trait {
	TASK_HIDDEN,         /* its slot does not count it yet */
	TASK_BLOCKED,        /* it must not start yet; the feature marks the service dirty when it may */
	TASK_OUTLASTS_DRAIN, /* it stays on its drained node */
	TASK_MISPLACED,      /* it must leave its node */
	TASK_HAS_DATA,       /* scaling down takes it last */
	TASK_BOUND,          /* only one node will do, even if its disk is nearly full */
	TASK_EXCLUSIVE,      /* it must have ended before the next one of its slot starts */
};

enum stack_event { STACK_FIRST_RELEASE, STACK_ROLLED_BACK, STACK_REMOVED };

struct feature {
	/* Admit a spec, after the core's checks. old: NULL for a new service. */
	int (*admit_service)(const struct admission *a, const struct md_service_spec *spec,
	                     const struct md_service *old, struct mesh_err *err);
	int (*admit_network)(const struct store *s, const struct md_network_spec *spec, struct mesh_err *err);
	/* old: NULL for a new swarm. */
	int (*admit_cluster)(const struct md_cluster_spec *spec, const struct md_cluster *old, struct mesh_err *err);
	/* An update is about to give the service this spec. */
	void (*before_update)(const struct admission *a, enum spec_origin origin, struct md_service *svc,
	                      struct md_service_spec *spec);
	void (*admitted)(const struct admission *a, enum spec_origin origin, struct md_service *svc,
	                 const struct md_service *old);

	/* See a change. A new leader first gets a creation for each stored object. */
	size_t size;
	void (*open)(struct feature_ctx *c);
	void (*close)(struct feature_ctx *c);
	void (*on_event)(struct feature_ctx *c, const struct store_event *ev);
	/* The last step was refused, or the clock was set back: what the feature remembers of its decisions is void. */
	void (*retry)(struct feature_ctx *c);

	/* A node reports the load of its tasks. Returns when the feature needs a step. */
	int64_t (*on_loads)(struct orch *orch, const char *node, const struct wire_loads *l, int64_t now);
	/* A node has a new session; lists its volumes; has ended a pass; has clients of sleeping services. A step follows. */
	void (*on_connected)(struct orch *orch, const char *node);
	void (*on_volumes)(struct orch *orch, const char *node, const struct wire_volumes *all);
	void (*on_moved)(struct orch *orch, const char *node, const struct wire_moved *r, int64_t now);
	void (*on_called)(struct orch *orch, const struct str_list *services, int64_t now);
	/* Calls fn for each report whose consequences are stored, and which a node waits for. */
	void (*confirm)(struct orch *orch, void (*fn)(void *arg, const char *node, uint64_t number), void *arg);
	/* Fills out with node id -> struct wire_moves. Only a change for which moves_affected holds changes that. */
	void (*moves)(struct map *out, const struct store *s);
	bool (*moves_affected)(const struct store_event *ev);

	/* An admitted release gives the service this spec, which may be the one that it has. */
	void (*on_deploy)(const struct admission *a, const struct md_service *old, const struct md_service_spec *spec);
	/* A request does this to a stack. */
	void (*on_stack)(struct store_tx *tx, const char *stack, enum stack_event event);

	/* Adds the ways on which the feature leads clients to a service (control/manager/exposure/exposure.h). */
	void (*expose)(const struct store *s, const struct md_service *svc, const struct md_labels *labels,
	               struct exposure *out);

	/* Keep a secret: one that a service uses beside those of its spec, and one that the feature itself needs. */
	bool (*uses_secret)(const struct store *s, const struct md_service *svc, const char *secret_id);
	int (*check_secret_removal)(const struct store *s, const struct md_secret *secret, struct mesh_err *err);
	/* A request is about to remove a secret or config that nothing uses (control/manager/feature/removal.h). */
	int (*before_secret_removal)(struct store_tx *tx, const struct secret_removal *removal, struct mesh_err *err);

	/* The swarm goes on from a state that may be behind its nodes. self: the only manager. */
	void (*restored)(struct store_tx *tx, const char *self);

	/* Step. Every step calls these: before the services, for each one whose slots are sorted, and before tasks are placed. */
	void (*step)(struct feature_ctx *c);
	void (*reconcile)(struct feature_ctx *c, struct reconcile *rec);
	void (*after_services)(struct feature_ctx *c);
	/* It may create, change and delete services as a request does. The next step sees that as events. */
	void (*after_step)(struct feature_ctx *c);
	/* earlier: where the tasks before it listened; NULL: it must await no port. */
	void (*new_task)(struct feature_ctx *c, const struct md_service *svc, const struct listened *earlier,
	                 struct md_task *t);
	/* Why clients do not reach a task that runs, which then is not up; NULL: they do. The caller frees it. */
	char *(*unreached)(const struct store *s, const struct md_service *svc, const struct md_task *t);

	/* Must a task with these labels be replaced to get the new ones? */
	bool (*outdates)(const struct str_map *new, const struct str_map *labels);
	/* The port at which clients from outside reach the service's tasks without a published one; 0: none. */
	uint32_t (*proxied_port)(const struct store *s, const struct md_service *svc);

	/* Constrain a placement. place returns true if it has assigned the task or has it wait. */
	bool (*service_is)(const struct md_service *svc, enum service_trait trait);
	bool (*task_is)(struct feature_ctx *c, const struct md_service *svc, const struct md_task *t,
	                enum task_trait trait);
	bool (*place)(struct feature_ctx *c, const struct md_task *t);

	/* Add to an assignment: objects of its own, whose list ends with a zeroed kind, and fields of the core's. */
	const struct world_kind *kinds;
	/* Marks the objects that a change touches (disp_mark). ev NULL: all of its own. */
	void (*mark)(struct disp *d, const struct store_event *ev);
	/* labels: NULL if they are invalid, which an older manager may have accepted. */
	void (*extend_service)(const struct store *s, const struct md_service *svc, const struct md_network *net,
	                       const struct md_labels *labels, struct dp_service *o);
	void (*extend_endpoint)(const struct store *s, const struct md_task *t, struct dp_endpoint *o);
	void (*extend_node)(const struct store *s, const struct md_node *n, struct dp_node *o);

	/* The layers above the core call these. */
	void (*prom)(const struct store *s, int64_t now, struct buf *out); /* the metrics of a manager */
	const struct route *routes;              /* of the API; a zeroed one ends them (control/api/http/http.h) */
	const struct feature_findings *findings; /* control/findings/hooks.h */
	const struct feature_jobs *jobs;         /* on the leader (control/effects/jobs.h) */
	const struct node_hooks *node, *agent, *session; /* by enum node_stage (control/effects/node.h) */
};

/* The program that links the core defines it, and ends it with NULL. meshd's is control/features/table.c. */
extern const struct feature *const features[];

#define FEATURE_EACH(f, hook)                                                                                          \
	for (const struct feature *const *f##_at = features, *f; (f = *f##_at); f##_at++)                              \
		if (f->hook)

#define FEATURE_CALL(hook, ...)                                                                                        \
	FEATURE_EACH(f_, hook)                                                                                         \
	f_->hook(__VA_ARGS__)

static inline bool service_is(const struct md_service *svc, enum service_trait trait)
{
	FEATURE_EACH(f, service_is)
		if (f->service_is(svc, trait))
			return true;
	return false;
}

static inline void stack_tell(struct store_tx *tx, const char *stack, enum stack_event event)
{
	FEATURE_CALL(on_stack, tx, stack, event);
}

/* The first reason that a feature gives, or NULL. The caller frees it. */
static inline char *task_unreached(const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	FEATURE_EACH(f, unreached) {
		char *why = f->unreached(s, svc, t);
		if (why)
			return why;
	}
	return NULL;
}
