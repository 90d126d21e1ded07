/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a finding says what is wrong, how that is known, and what to do. "meshctl why" and "meshctl doctor" show the same
 *        findings, each through its own schema. Pure.
 * Owner: a finding owns its texts. Its pointer is valid until its list gets another one.
 */
#pragma once

#include "base/core/schema.h"

enum severity : int { FINDING_OK, FINDING_INFO, FINDING_WARNING, FINDING_ERROR, FINDING_SEVERITY_MAX };
enum why_kind : int { WHY_CLUSTER, WHY_SERVICE, WHY_TASK, WHY_STACK, WHY_NODE, WHY_KIND_MAX };
extern const struct sch_enum why_kind_names;

/* What why and doctor can find (docs/reference/diagnosis.md). Users see FOUND_PORT_TAKEN as the word "port-taken". */
/* clang-format off */
#define FINDING_CODES(X) \
	X(CRASH) X(ENDS) X(FINISHED) X(RESTARTS) X(STOPPED) X(LOG) X(COMMAND) X(FLAGS) X(HEALTH) X(READY) \
	X(MEMORY) X(THROTTLED) X(PIDS) X(FILES) X(TIME_LIMIT) \
	X(START) X(IMAGE) X(LOGIN) X(REGISTRY) X(PLATFORM) X(DISK) X(MOUNT) X(SECRET) X(CONFIG) X(USER) \
	X(WORKDIR) X(LOG_DRIVER) X(CAPABILITY) X(SYSCTL) X(ULIMIT) X(SIGNAL) X(LIMITS) \
	X(LISTEN) X(PORT) X(SOME_PORTS) X(WHICH_PORT) X(PORT_TAKEN) X(LOOPBACK) X(LOOPBACK_ONLY) X(STANDBY) \
	X(NETWORK) X(NAME) X(DNS) X(INTERNAL) X(CALLEE) X(CALLER) X(POLICY) X(LOCALHOST) X(OUTSIDE) \
	X(CLIENTS) X(CONNECT) X(DROPS) X(TUNNEL) X(FIREWALL) X(PAUSED) \
	X(PLACEMENT) X(ADDRESSES) X(VOLUME) X(ANONYMOUS_VOLUME) X(SLOW) X(DOWN) X(CONTROL) X(AVAILABILITY) \
	X(UPDATE) X(UPDATING) X(STOP_FIRST) X(SCHEDULE) X(SCALED) X(KEPT_CONNECTIONS) X(LABEL) \
	X(ROUTE) X(PROXY) X(REQUESTS) X(CERTIFICATE) X(EGRESS) X(EJECTED) X(UNANSWERED) X(WEIGHT) X(BANDWIDTH) \
	X(NEAR) X(SPLIT_VOLUME) X(SHARED_VOLUME) X(POOL) X(RELEASE) X(REPOSITORY) X(BUILD) X(WEBHOOK) \
	X(BACKUP) X(STATEFUL) X(EXPIRY) X(ALIVE) \
	X(NODE) X(SERVICE) X(CLOCK) X(VERSION) X(DRIVER) X(LEFTOVER) X(CLONE) X(REBOOT) X(IMAGES) X(HAPROXY) X(TLS) \
	X(SUBNET) X(ENCRYPT) X(MTU) X(FORWARDING) X(SOURCE_PORTS) X(LINK) X(PINS) X(ADDRESS) X(WAY_OUT) \
	X(DOOR_FIREWALL) X(CONFINE) X(SECCOMP) X(APPARMOR) X(TABLE) X(VPN)
/* clang-format on */
#define X(name) FOUND_##name,
enum finding_code { FOUND_NONE, FINDING_CODES(X) FINDING_CODE_MAX };
#undef X

struct finding {
	enum severity severity;
	char *cause;        /* the word of its code, or a word that only a newer node knows */
	enum why_kind kind; /* of the object that it is about */
	char *name;         /* of that object */
	char *peer;         /* the second node, if it is about two; the port of a split that is called */
	char *text;
	struct str_list evidence;
	char *mend;
	struct str_list commands;
	struct str_list lines; /* of YAML for the file of a stack, in place of commands that its deploy would undo */
	int64_t since;         /* The leader has seen it since this time. It is 0 if that is not known. */
	/* A notice reads these, because it must not quote a spec: */
	char *state;                  /* This says how its service is, such as "crash loop". It may be NULL. */
	struct str_map plain;         /* This maps a command to its form without the spec's text, or to "". */
	struct str_list alternatives; /* With each of these commands, another remedy begins. */
	const char *plain_text;       /* This static text stands for one that quotes the spec. It may be NULL. */
	/* Decisions read these, and never a text: */
	enum finding_code code; /* FOUND_NONE: its word is not known here */
	char *root;             /* The trouble of this subject (finding_subject) causes it. It may be NULL. */
	char *item;       /* This tells it from others of its subject and code, as a host name does. It may be NULL. */
	bool planned;     /* Work under way explains it, such as an update, so it is expected to pass. */
	bool harm;        /* It says that the clients of its service fail. */
	bool by_doctor;   /* The doctor's checks have made it for the watch. */
	bool told_by_why; /* A hook of_cluster has found it, and why has a finding of its own for that. */
	bool rolled_back; /* it tells of an update that was rolled back */
	bool updates;     /* one of its commands updates a service */
	bool edits_first; /* its first command changes the spec of a service */
};
struct findings {
	struct finding *v;
	size_t n;
};
/* As why shows it, as doctor shows it, and as a node reports it about itself. Only the first has all fields. */
extern const struct schema why_finding_schema, doctor_finding_schema, node_finding_schema;

/* Adds a finding about a node, or about the cluster if node is NULL. mend may be NULL. */
struct finding *finding_add(struct findings *out, int severity, enum finding_code code, const char *node,
                            const char *mend, const char *fmt, ...) MESH_PRINTF(6, 7);
/* Adds a copy of a finding that a node has reported about itself. */
struct finding *finding_add_reported(struct findings *out, const char *node, const struct finding *reported);
void finding_evidence(struct finding *f, const char *fmt, ...) MESH_PRINTF(2, 3);
void finding_mend(struct finding *f, const char *fmt, ...) MESH_PRINTF(2, 3);
void finding_command(struct finding *f, const char *fmt, ...) MESH_PRINTF(2, 3);
#define FINDING_SERVICE "meshctl service " /* begins the commands that change a service */
/* Adds "meshctl service update FLAGS SERVICE", with a note behind it unless that is NULL. */
void finding_update(struct finding *f, const char *service, const char *note, const char *flags, ...) MESH_PRINTF(4, 5);
/* The last command is another remedy than those before it, and no further step. */
void finding_or(struct finding *f);
/* Returns the text as one word of a shell command. The caller frees it. */
char *finding_quote(const char *text);
/* The last command quotes the spec, and plain says the same without that. */
void finding_plainly(struct finding *f, const char *plain);
void finding_drop_commands(struct finding *f);
void finding_set_code(struct finding *f, enum finding_code code);
/* Returns FOUND_NONE for a word that is no code's. */
enum finding_code finding_code_of(const char *word);
/* Returns what it is about, such as "node n2", "service web" or "cluster". The caller frees it. */
char *finding_subject(const struct finding *f);
/* Is it about how the tasks of a service run? One fault of a program shows as many such findings, together or in turn. */
bool finding_is_about_tasks(const struct finding *f);
/* Returns whether a finding with this code is the trouble for which others name its subject as their root. */
bool finding_can_be_root(const char *subject, enum finding_code code);
#define FINDING_TASKS_KEY "tasks" /* This ends the key of the findings about the tasks of a service. */
/* Returns the same text for the findings of one trouble, whenever they are made. The caller frees it. */
char *finding_key(const struct finding *f);
/* Has it one of the codes? */
#define FINDING_IS(f, ...) finding_is(f, (const enum finding_code[]){ __VA_ARGS__, FOUND_NONE })
bool finding_is(const struct finding *f, const enum finding_code *codes);
/* Adds copies that share no memory with the originals. */
void findings_add_copies(struct findings *out, const struct findings *from);
void findings_fini(struct findings *all);
#define CLEAN_FINDINGS __attribute__((cleanup(findings_fini)))
