/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what follows when a proxy leaves the node's requests unanswered (docs/internals/front-door.md). Pure.
 * Time: is counted in polls, one a second, so a daemon that did not run holds nothing against the proxy.
 */
#pragma once

#define VERDICT_SILENT_POLLS 2
#define VERDICT_START_POLLS 10 /* A proxy without a known problem has this many polls for its first answer. */
#define VERDICT_BUSY_POLLS 60  /* After this many missed polls, even a busy process is replaced. */

/* A sign is the result of one poll. */
enum door_sign {
	DOOR_SIGN_ANSWER,
	DOOR_SIGN_STARTS, /* There is no process to ask yet. */
	DOOR_SIGN_ABSENT, /* There is no process, for a known reason. */
	DOOR_SIGN_BUSY,   /* The process has not answered, but works, or waits for a CPU or the disk. */
	DOOR_SIGN_IDLE,   /* The process has not answered, and does nothing. */
};

/* A zeroed verdict is that of a proxy that starts. */
struct door_verdict {
	bool serves, silent;    /* Both are false while the proxy starts. */
	bool certain;           /* The silent proxy is not merely slow. */
	unsigned missed, idle;  /* These count the polls in a row without an answer, and with DOOR_SIGN_IDLE. */
	unsigned backoff, wait; /* These count the polls between two replacements, and until the next may follow. */
	unsigned steady;        /* This counts the polls in a row with an answer. */
};

/* Takes the result of a poll. Returns true if a new process shall take the sockets over. */
bool door_verdict_update(struct door_verdict *v, enum door_sign sign);
/* Allows the next replacement at once. That is safe after a hung process was killed, since then none pile up. */
void door_verdict_reset_backoff(struct door_verdict *v);
