/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: assignments: takes tasks with the secrets and configs they need, and the data plane's reports about them. */
#pragma once

#include "control/agent/core/callback.h"
#include "control/model/objects/common.h"
#include "dataplane/dp.h"

/* What a task refers to. Borrowed during agent_assign only. */
struct agent_deps {
	const struct md_secret *const *secrets;
	size_t n_secrets;
	const struct md_config *const *configs;
	size_t n_configs;
	const char *node_id, *node_hostname; /* for {{.Node.Hostname}} templates */
	const char *node_addr;               /* for "host-gateway"; may be NULL */
	bool host_network;                   /* the task uses the host's network namespace, and is not attached */
};

/*
 * Answers ops.network_attach. code 0: the task is attached, and text is the address of a task without a network, "" for
 * others. Otherwise text is the reason why not.
 */
void agent_network_attached(struct agent *a, const char *task, int code, const char *text);
/*
 * The data plane's report on the ports that the task listens on. serves: the task can get traffic. silent: its ports
 * without a listener, "" for none. late: they have been without one for long enough to warn about it. listens: all
 * ports on which others can call it.
 */
void agent_listening(struct agent *a, const char *task, bool serves, bool late, const char *silent,
                     const struct dp_listeners *listens);
void agent_ingress_ports(struct agent *a, const char *task, const char *ports);
/* Adds a word to these ports, until they change. */
void agent_ingress_note(struct agent *a, const char *task, const char *word);
/* ports: as in DP_PORT_FAULTS. */
void agent_port_faults(struct agent *a, const char *task, const struct dp_port_state *ports);
/* what: as in DP_FLOWS_OPEN. */
void agent_flows_open(struct agent *a, const char *task, const char *what);
void agent_flows_ended(struct agent *a, const char *task);
void agent_delivered(struct agent *a, const char *task);

/* As agent_assign, also for a standalone container. */
void atask_assign(struct agent *a, const struct md_task *task, const struct agent_deps *deps);
/* Sets the container's name and the state machine's parameters from rec.task. */
void atask_configure(struct atask *t);
