/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/have.h"

#include <ctype.h>
#include <stdio.h>

#include "control/features/door/haproxy/layout.h"
#include "control/features/door/haproxy/slots.h"

#define WAS_DISABLED "4" /* A ready server has this state if the configuration had disabled it. */

const char *const door_questions[DOOR_QUESTION_MAX] = {
	[DOOR_ASK_MARKS] = "show map " DOOR_MARKS_FILE,
	[DOOR_ASK_BACKENDS] = "show backend",
	[DOOR_ASK_SERVERS] = "show servers state",
	[DOOR_ASK_VERSION] = "show version",
};

/* These are the columns of the answers. */
enum { MARK_KEY = 1, MARK_VALUE };
enum { SERVER_BACKEND = 1, SERVER_NAME = 3, SERVER_ADDR, SERVER_ADMIN_STATE = 6, SERVER_WEIGHT };

static bool is_name_character(uint8_t c)
{
	return isalnum(c) || (c && strchr(".:/-=", c));
}

void door_words_parse(struct rd line, struct door_words *out)
{
	for (size_t i = 0; i < DOOR_WORDS_MAX; i++) {
		const uint8_t *begin = line.p;
		bool plain = true;
		for (; line.p < line.end && *line.p != ' '; line.p++)
			if (!is_name_character(*line.p))
				plain = false;

		size_t n = (size_t)(line.p - begin);
		if (!plain || n >= sizeof(out->v[i]))
			n = 0;
		out->v[i][n] = '\0';
		memcpy(out->v[i], begin, n);

		if (line.p < line.end)
			line.p++;
	}
}

bool door_is_retired_addr(const char *addr)
{
	return streq(addr, DOOR_RETIRED_ADDR) || streq(addr, DOOR_RETIRED_ADDR_2);
}

bool door_is_service_backend(const char *name)
{
	return strcspn(name, ".") == MESH_ID_LEN && name[MESH_ID_LEN];
}

static void add_server(struct door_have *h, const struct door_words *w)
{
	struct map *servers = map_get(&h->backends, w->v[SERVER_BACKEND]);
	const char *name = w->v[SERVER_NAME];
	if (!servers || !name[0])
		return;

	const char *state = w->v[SERVER_ADMIN_STATE];
	const char *weight = w->v[SERVER_WEIGHT];
	struct door_have_server s = {
		.ready = streq(state, "0") || streq(state, WAS_DISABLED),
		.weight = *weight ? (uint32_t)strtoul(weight, NULL, 10) : 1,
		.retired = door_is_retired_addr(w->v[SERVER_ADDR]),
	};
	snprintf(s.name, sizeof(s.name), "%.*s", DOOR_NAME_MAX - 1, name);

	const char *borrower = starts_with(name, DOOR_SLOT_PREFIX) ? map_get(&h->marks, name) : NULL;
	free(map_put(servers, borrower ? borrower : name, xmemdup(&s, sizeof(s))));
}

static void add_backend(struct door_have *h, const char *name)
{
	if (door_is_service_backend(name) && !map_has(&h->backends, name))
		map_put(&h->backends, name, XNEW(struct map));
}

static void add_mark(struct door_have *h, const char *key, const char *value)
{
	if (key[0] && value[0])
		free(map_put(&h->marks, key, xstrdup(value)));
}

void door_have_parse(struct door_have *h, enum door_question q, const char *answer, size_t n)
{
	if (q == DOOR_ASK_VERSION) {
		if (n > 1 && isdigit((unsigned char)answer[0]) && answer[1] == '.')
			h->major = (unsigned)(answer[0] - '0');
		return;
	}

	struct rd rest = rd_of(answer, n);
	struct rd line;
	while (door_next_line(&rest, &line)) {
		struct door_words w;
		door_words_parse(line, &w);

		if (q == DOOR_ASK_SERVERS)
			add_server(h, &w);
		else if (q == DOOR_ASK_BACKENDS)
			add_backend(h, w.v[0]);
		else if (q == DOOR_ASK_MARKS)
			add_mark(h, w.v[MARK_KEY], w.v[MARK_VALUE]);
	}
}

void door_have_fini(struct door_have *h)
{
	MAP_FOREACH(&h->backends, e)
		map_free_values(e->value);
	map_free_values(&h->backends);
	map_free_values(&h->marks);
	*h = (struct door_have){ 0 };
}
