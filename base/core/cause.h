/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the one table of causes. A cause goes with an error, a task's status or a report, so nobody has to read their
 *         text. Whoever finds the fault names it. The text of another program is classified where it arrives.
 * Format: the numbers are stored and sent. A new cause is added at the end, and a reader treats one that it does not know
 *         as CAUSE_OTHER.
 */
#pragma once

#include <stdint.h>

enum cause : uint32_t {
	CAUSE_NONE, /* nothing has failed, or nobody has named a cause */
	CAUSE_OTHER,
	/* A task has ended. */
	CAUSE_EXIT,
	CAUSE_OUT_OF_MEMORY,
	CAUSE_UNHEALTHY,
	/* Its image is missing. */
	CAUSE_DISK_FULL, /* the node's own disk, also for anything else that the node writes */
	CAUSE_NO_IMAGE,
	CAUSE_PLATFORM,
	CAUSE_REGISTRY_LOGIN,
	CAUSE_REGISTRY_LIMIT,
	CAUSE_REGISTRY_TLS,
	CAUSE_REGISTRY_UNREACHABLE,
	CAUSE_REGISTRY_ERROR,
	/* A setting keeps it from starting. */
	CAUSE_MOUNT,
	CAUSE_BIND_SOURCE,
	CAUSE_VOLUME_COPY, /* the node refuses its copy */
	CAUSE_SECRET,
	CAUSE_CONFIG,
	CAUSE_CAPABILITY,
	CAUSE_USER,
	CAUSE_WORKDIR,
	CAUSE_LOG_DRIVER,
	CAUSE_SYSCTL,
	CAUSE_ULIMIT,
	CAUSE_OPEN_FILES,
	CAUSE_STOP_SIGNAL,
	CAUSE_LIMITS,
	CAUSE_OTHER_CONTAINER, /* whose namespace it is to join */
	CAUSE_NO_COMMAND,
	CAUSE_NO_PROGRAM,
	CAUSE_NOT_EXECUTABLE,
	/* It waits. */
	CAUSE_AWAITS_PATH,
	CAUSE_AWAITS_PLUGIN,
	CAUSE_AWAITS_LISTENER,
	CAUSE_AWAITS_VOLUME,
	CAUSE_AWAITS_MOVE,
	CAUSE_AWAITS_LAN_ADDRESS,
	/* A node runs the nft driver. */
	CAUSE_NFT_CONFIGURED,
	CAUSE_BPF_LACKING,
	CAUSE_BPF_RIGHTS,
	CAUSE_BPF_REFUSED,
	CAUSE_BPF_VERIFIER,
	/* A certificate was not ordered, or not signed. */
	CAUSE_ACME_OFF,
	CAUSE_ACME_STAGING,
	CAUSE_ACME_INTERRUPTED,
	CAUSE_ACME_NO_CLIENT,
	CAUSE_ACME_UNREACHABLE,
	CAUSE_ACME_TLS,
	CAUSE_ACME_LIMIT,
	CAUSE_ACME_CONTACT,
	CAUSE_ACME_BINDING,
	CAUSE_ACME_CAA,
	CAUSE_ACME_NAME,
	CAUSE_ACME_CHALLENGE,
	CAUSE_DNS_NO_PROVIDER,
	CAUSE_DNS_NO_SCRIPTS,
	CAUSE_DNS_PROVIDER,
	CAUSE_DNS_PROGRAM,
	CAUSE_DNS_RECORD,
	/* A peer or a daemon has refused. */
	CAUSE_CLOCK, /* a certificate is not valid at this machine's time */
	CAUSE_NO_ROUTE,
	CAUSE_NO_LEADER,
	CAUSE_NOT_MANAGER,
	CAUSE_OUT_OF_SEQUENCE,
	CAUSE_IMMUTABLE,
	CAUSE_CONTENT_DIFFERS,
	CAUSE_TASKS_STAY, /* with their pod or their volumes */
	CAUSE_HOST_KEY,   /* ssh knows another one, or none */
	/* A task has no node, or has lost it. */
	CAUSE_LACKS_CPU,
	CAUSE_LACKS_MEMORY,
	CAUSE_NODE_REMOVED,
	/* A machine has shut down in order: it has cut a job off, or a task waits for it. */
	CAUSE_SHUT_DOWN,
	CAUSE_AWAITS_NODE,
	/* The swarm went on from a saved state, and a job's task waits for its node to say whether it has run. */
	CAUSE_AWAITS_REPORT,
	CAUSE_AWAITS_MEMBER,
	/* The leader does not hear a node. */
	CAUSE_NO_HEARTBEAT,
	/* A job's task has run for longer than mesh.job.timeout. */
	CAUSE_TIME_LIMIT,
	/* A task has ended with its machine, which did not shut down in order. */
	CAUSE_MACHINE_CRASH,
	/* The leader refuses a node for its version. */
	CAUSE_TOO_OLD,
	/* The leader does not hear a node's daemon, but other nodes reach its machine. */
	CAUSE_MACHINE_ANSWERS,
	/* A task waits for the end of a task of a removed service of the same name. */
	CAUSE_AWAITS_NAMESAKE,
	/* A node connects to the leader again and again, and none of its sessions lasts. */
	CAUSE_SESSION_BREAKS,
};

/* Our child programs name a cause by a line of their standard error: this, and its number. */
#define CAUSE_LINE "mesh-cause "
/* CAUSE_NONE: the output has no such line. */
enum cause cause_in_output(const char *output);

/* The first row with one of the parts of "a|b|c" in a text counts. A part that begins with ^ must begin the text. */
struct cause_rule {
	const char *parts; /* NULL ends a table; its cause is that of any other text */
	enum cause cause;
};
/* Case does not count. text may be NULL. */
bool text_has_any(const char *text, const char *parts);
enum cause cause_by_rules(const char *text, const struct cause_rule *rules);
/* Classifies the complaint of crun or runc. What it quotes is the user's, and does not count. */
enum cause cause_of_runtime(const char *text);

/* The writer of a waiting task's status says where the parts of its texts are. 0 stands for a part that is absent. */
struct wait_parts {
	uint32_t fact_len;   /* The error begins with the fact. */
	uint32_t advice_at;  /* Its advice begins here, after the word "To". */
	uint32_t detail_at;  /* The scheduler's detail begins here in the message. */
	bool advises_forget; /* One way out is to forget a volume. */
};
