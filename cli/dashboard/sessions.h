/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   who has entered the dashboard. A link's code works once and opens a session, which has two secrets. A
 *         browser sends the cookie to every port of the host, so the token is needed too: the page keeps it in the
 *         storage of its origin, which includes the port.
 * Owner:  callers get copies of sessions.
 * Thread: any; one lock inside.
 * Units:  now is clock_mono_ns().
 */
#pragma once

#include <sys/types.h>

#include "base/os/clock.h"
#include "base/core/schema.h"

#define SECRET_TEXT 65 /* 256 random bits in hex, and a NUL */
#define TICKET_MAX 1024
#define SESSIONS_OF_USER 20                 /* one more ends that user's oldest */
#define SESSION_STREAMS 64                  /* open at a time */
#define LINK_NS (10 * 60 * NS_PER_SEC)      /* the life of a ticket, and of the code that a browser is started with */
#define SESSION_NS (12 * 3600 * NS_PER_SEC) /* the life of a session from a ticket */
#define ANY_UID ((uid_t) - 1)

struct session {
	char cookie[SECRET_TEXT], token[SECRET_TEXT];
	char user[65]; /* "": whoever started the dashboard, or can open a manager's socket */
	bool read_only;
	char ticket[TICKET_MAX]; /* with which a user of the cluster came; else "" */
	int64_t since;
	unsigned streams;
};

struct sessions *sessions_new(void);
void sessions_free(struct sessions *s);

/* A new code for a link. uid: only programs of this user or of root may use it, within LINK_NS; or ANY_UID. */
void sessions_invite(struct sessions *s, uid_t uid, int64_t now, char code[SECRET_TEXT]);
/* True once for each code. peer: the user whose program sends it; ANY_UID if that is not known. */
bool sessions_use_code(struct sessions *s, const char *code, uid_t peer, int64_t now);
/* True once for each ticket. The cluster must have confirmed it. */
bool sessions_use_ticket(struct sessions *s, const char *ticket, int64_t now);

/* Takes user, read_only and ticket from who, and gives it the secrets. */
void sessions_open(struct sessions *s, struct session *who, int64_t now);
/* Both secrets must be those of one session. They may be NULL. */
bool sessions_find(struct sessions *s, const char *cookie, const char *token, struct session *out);
bool sessions_alive(struct sessions *s, const struct session *who);
void sessions_end(struct sessions *s, const struct session *who);
/* Counts a stream of the session. False: it has too many, or has ended. */
bool sessions_stream_begin(struct sessions *s, const struct session *who);
void sessions_stream_end(struct sessions *s, const struct session *who);
/* Ends those sessions from tickets that are too old or whose ticket valid() refuses. That is called without the lock. */
void sessions_review(struct sessions *s, int64_t now, bool (*valid)(void *arg, const char *ticket), void *arg);
