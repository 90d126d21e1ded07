/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the life of one task on its node as a pure state machine: (task, event) -> actions. actions_uv.c performs the
 *        actions and reports their results as events.
 * Rules: reported states only move forward; when the manager stops a task that serves traffic, the stop signal waits
 *        for drained; a spawned shim is followed to its exit; after TK_END the only action is TK_A_FORGET.
 * Pure:  times are durations in ms; the caller owns the clock. One timer per task: TK_A_TIMER replaces it.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "control/model/objects/task.h"

enum tk_phase {
	TK_NEW,
	TK_IMAGE,   /* the image is being pulled */
	TK_PREPARE, /* directories, files, config.json */
	TK_READY,
	TK_CREATE, /* shim spawned */
	TK_ATTACH, /* container created, its network is being attached */
	TK_START,  /* the shim was told to start it */
	TK_HEALTH, /* runs, but has not passed its health check yet, or does not listen like earlier tasks */
	TK_RUN,
	TK_FLOWS,   /* drained, waits for its open connections to end */
	TK_STOP,    /* stop signal sent */
	TK_KILL,    /* SIGKILL sent */
	TK_DELIVER, /* its program has ended; its network stays until peers have what it wrote */
	TK_END,
	TK_PHASE_MAX
};

enum tk_event_kind {
	TK_ASSIGN, /* desired, drained */
	TK_IMAGE_OK,
	TK_IMAGE_FAILED,
	TK_PREPARED,
	TK_PREPARE_FAILED,
	TK_SLOW,      /* text: the paths that it waits for */
	TK_UNMOUNTED, /* the preparation has ended without a result; text: why it waits for a mount */
	TK_CREATED,
	TK_ATTACHED,
	TK_ATTACH_FAILED,
	TK_STARTED,
	TK_HEALTHY,
	TK_UNHEALTHY,
	TK_OVERDUE,    /* it has reached its time limit; text: that limit */
	TK_LISTENING,  /* serves; text: warning about ports without a listener */
	TK_FLOWS_OPEN, /* text: the status message that says whose they are */
	TK_FLOWS_ENDED,
	TK_ENDED, /* its program has ended and left connections; TK_EXIT follows TK_A_RELEASE */
	TK_DELIVERED,
	TK_TIMEOUT,
	TK_EXIT,      /* code, oom, text; code -1: it did not start, or its shim was killed */
	TK_USER_STOP, /* ms: grace */
	TK_REMOVE,
	TK_SHUT_DOWN, /* the machine shuts down */
	TK_EVENT_MAX
};
struct tk_event {
	enum tk_event_kind kind;
	int desired;
	bool drained, serves;
	int code;
	bool oom;
	int64_t ms;
	enum cause cause; /* of text */
	const char *text;
	const char *subject; /* of text; may be NULL */
};

enum tk_action_kind {
	TK_A_STATUS, /* state, traffic, cause, subject, msg, err */
	TK_A_PULL,
	TK_A_PREPARE,
	TK_A_SPAWN,
	TK_A_ATTACH,
	TK_A_DETACH,
	TK_A_GO,
	TK_A_WATCH_LISTEN,
	TK_A_WATCH_FLOWS,
	TK_A_HEALTH,
	TK_A_HEALTH_STOP,
	TK_A_TIMER, /* ms; 0 stops it */
	TK_A_SIGNAL,
	TK_A_KILL,
	TK_A_DELIVER,
	TK_A_RESET, /* the connections that have not delivered */
	TK_A_RELEASE,
	TK_A_FORGET,
};
struct tk_action {
	enum tk_action_kind kind;
	int state, traffic;
	int64_t ms;
	enum cause cause;
	const char *subject; /* It is borrowed from the event, and may be NULL. */
	char msg[160], err[512];
};
struct tk_actions {
	struct tk_action v[12];
	size_t n;
};

#define TK_LISTEN_MS 60000
#define TK_CREATE_MS 120000
#define TK_FLOWS_MS 2000 /* A task without a grace period waits so long for its connections. */
#define TK_KILL_MS 10000
#define TK_MOUNT_MS 1000
#define TK_DELIVER_MS 1000 /* after SIGKILL; else the grace period counts, if it is longer */
#define TK_RESET_MS 2000
#define TK_SILENT_MAX 240

struct tk {
	enum tk_phase phase;
	enum md_task_state state; /* as last reported */
	enum md_traffic traffic;  /* as last reported */
	enum md_task_state desired;
	bool drained;
	/* parameters, set before TK_READY */
	bool has_health, has_ports;
	bool on_network;    /* of the cluster: it reports the ports that it listens on */
	int64_t awaited_ms; /* for so long it is starting unless it listens; 0: nobody expects that */
	bool standalone;    /* its health is shown, but does not stop it or hold back traffic */
	bool job;
	bool late; /* it has no addresses yet, or no plugin's mounts: prepared again when it starts */
	int64_t grace_ms;
	/* history */
	bool ordered;   /* the manager or the machine's shutdown asked for the stop */
	bool halted;    /* the machine shuts down, so it does not start */
	bool signalled; /* it has got its stop signal or SIGKILL */
	bool reset;     /* TK_A_RESET was issued */
	bool unhealthy; /* stopped because its health check failed */
	bool remove;
	bool user_stop; /* a user stopped it before it ran; user_stop_ms: with this grace period */
	int64_t user_stop_ms;
	bool attached; /* TK_A_ATTACH was issued */
	bool timed_out;
	char overdue[32];           /* It was stopped at this time limit. The text is empty otherwise. */
	bool awaits_mount;          /* and has reported that */
	bool awaits_flows;          /* and has reported that */
	char silent[TK_SILENT_MAX]; /* warning in the status while it runs */
};

void tk_step(struct tk *t, const struct tk_event *e, struct tk_actions *out);
/* Does the health check decide whether the task keeps running and gets traffic? */
static inline bool tk_gated(const struct tk *t)
{
	return t->has_health && !t->standalone;
}
/* Is there, or may there be, a shim? */
static inline bool tk_has_shim(const struct tk *t)
{
	return t->phase >= TK_CREATE && t->phase < TK_END;
}
/* Is its network attached, or being attached? */
static inline bool tk_wired(const struct tk *t)
{
	return t->phase >= TK_ATTACH && t->phase < TK_END;
}
/* Has its process been started? */
static inline bool tk_running(const struct tk *t)
{
	return t->phase >= TK_HEALTH && t->phase < TK_END;
}
