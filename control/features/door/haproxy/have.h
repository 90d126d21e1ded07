/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what a running HAProxy has, read from its answers to door_questions. Pure.
 * Trust: the process talks to clients, so its answers are foreign bytes. Lines that make no sense are skipped.
 * Owner: a struct door_have owns all of it; a zeroed one is empty.
 */
#pragma once

#include "control/features/door/haproxy/want.h"

enum door_question { DOOR_ASK_MARKS, DOOR_ASK_BACKENDS, DOOR_ASK_SERVERS, DOOR_ASK_VERSION, DOOR_QUESTION_MAX };
extern const char *const door_questions[DOOR_QUESTION_MAX];

/* A server that gets no more requests is given one of these addresses. A change of address closes idle connections. */
#define DOOR_RETIRED_ADDR "127.0.0.2"
#define DOOR_RETIRED_ADDR_2 "127.0.0.3"
bool door_is_retired_addr(const char *addr);

struct door_have_server {
	char name[DOOR_NAME_MAX]; /* This is its name in the process. The key of a lent slot is its borrower's name. */
	bool ready;               /* The server is not in maintenance. */
	bool retired;             /* The server has one of the addresses above. */
	uint32_t weight;
};
struct door_have {
	unsigned major;      /* This is the first number of HAProxy's version, or 0 if it is not known. */
	struct map marks;    /* This has the marks of "config" and of files, the loans, and backends' first servers. */
	struct map backends; /* Each backend has a struct map of struct door_have_server. The keys are names. */
};

/* Adds an answer. They must come in the order of the questions. */
void door_have_parse(struct door_have *h, enum door_question q, const char *answer, size_t n);
void door_have_fini(struct door_have *h);

#define DOOR_WORDS_MAX 16
/*
 * These are the first words of a line. A word is empty if it is missing, too long, or has a character that our names
 * do not have.
 */
struct door_words {
	char v[DOOR_WORDS_MAX][2 * DOOR_NAME_MAX];
};
void door_words_parse(struct rd line, struct door_words *out);
/* Is it the name of a service's backend, or does it begin with one? */
bool door_is_service_backend(const char *name);
