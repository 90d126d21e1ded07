/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/meter/line.h"

#include "base/core/mem.h"

enum field { STATUS, QUEUE_MS, CONNECT_MS, ANSWER_MS, ALL_MS, NUMBERS };
#define DIGITS_MAX 9

struct word {
	const char *p;
	size_t n;
};

static struct word next_word(const char **p, const char *end)
{
	const char *space = memchr(*p, ' ', (size_t)(end - *p));
	struct word w = { *p, (size_t)((space ? space : end) - *p) };
	*p = space ? space + 1 : end;
	return w;
}

static struct word word_before(struct word w, char c)
{
	const char *at = memchr(w.p, c, w.n);
	return (struct word){ w.p, at ? (size_t)(at - w.p) : w.n };
}

/* HAProxy writes -1 for a step that a request has not completed. */
static bool number_parse(struct word w, int64_t *out)
{
	if (w.n == 2 && !memcmp(w.p, "-1", 2)) {
		*out = -1;
		return true;
	}
	*out = 0;
	for (size_t i = 0; i < w.n; i++) {
		if (w.p[i] < '0' || w.p[i] > '9')
			return false;
		*out = i < DIGITS_MAX ? *out * 10 + (w.p[i] - '0') : *out;
	}
	return w.n > 0;
}

bool door_line_parse(const char *text, size_t n, struct door_line *out)
{
	const char *p = text, *end = text + n;
	int64_t v[NUMBERS];
	for (size_t i = 0; i < NUMBERS; i++)
		if (!number_parse(next_word(&p, end), &v[i]))
			return false;
	struct word name = next_word(&p, end), service = next_word(&p, end);
	name = word_before(word_before(name, '/'), ':');
	if (!name.n || name.n > DOOR_HOST_MAX || !service.n || v[STATUS] > 999)
		return false;
	out->code = v[STATUS] < 0 ? DOOR_CODE_NONE : (uint32_t)v[STATUS];
	out->more = p;
	out->more_len = (size_t)(end - p);
	out->forwarded = v[QUEUE_MS] >= 0;
	out->answered = v[CONNECT_MS] >= 0 && v[ANSWER_MS] >= 0;
	int64_t ms = out->answered ? v[QUEUE_MS] + v[CONNECT_MS] + v[ANSWER_MS] : v[ALL_MS];
	out->ms = out->forwarded && ms > 0 ? (uint32_t)ms : 0;
	memcpy(out->name, name.p, name.n);
	out->name[name.n] = '\0';
	if (streq(out->name, "-"))
		out->name[0] = '\0';
	out->service = (service_id){ { 0 } };
	if (*service.p == '-')
		service = (struct word){ service.p + 1, service.n - 1 };
	if (service.n >= MESH_ID_LEN)
		memcpy(out->service.s, service.p, MESH_ID_LEN);
	if (!mesh_id_valid(out->service.s))
		out->service = (service_id){ { 0 } };
	return true;
}
