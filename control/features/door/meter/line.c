/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/meter/line.h"

#include "base/core/mem.h"

enum field { STATUS, QUEUE_MS, CONNECT_MS, ANSWER_MS, ALL_MS, NUMBERS };
#define DIGITS_MAX 9

#define GRPC_UNKNOWN 2

/* With the statuses of HTTP that google/rpc/code.proto gives them. */
static const struct {
	const char *text;
	uint32_t code;
} grpc_statuses[] = {
	{ "OK", 200 },
	{ "CANCELLED", 499 },
	{ "UNKNOWN", 500 },
	{ "INVALID_ARGUMENT", 400 },
	{ "DEADLINE_EXCEEDED", 504 },
	{ "NOT_FOUND", 404 },
	{ "ALREADY_EXISTS", 409 },
	{ "PERMISSION_DENIED", 403 },
	{ "RESOURCE_EXHAUSTED", 429 },
	{ "FAILED_PRECONDITION", 400 },
	{ "ABORTED", 409 },
	{ "OUT_OF_RANGE", 400 },
	{ "UNIMPLEMENTED", 501 },
	{ "INTERNAL", 500 },
	{ "UNAVAILABLE", 503 },
	{ "DATA_LOSS", 500 },
	{ "UNAUTHENTICATED", 401 },
};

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

/* Empty if w has no c. */
static struct word word_after(struct word w, char c)
{
	const char *at = memchr(w.p, c, w.n);
	return at ? (struct word){ at + 1, w.n - (size_t)(at + 1 - w.p) } : (struct word){ w.p, 0 };
}

/* out gets the id that w begins with, perhaps after a "-", or nothing. */
static void id_parse(struct word w, char out[MESH_ID_LEN + 1])
{
	memset(out, 0, MESH_ID_LEN + 1);
	if (w.n && *w.p == '-')
		w = (struct word){ w.p + 1, w.n - 1 };
	if (w.n >= MESH_ID_LEN)
		memcpy(out, w.p, MESH_ID_LEN);
	if (!mesh_id_valid(out))
		memset(out, 0, MESH_ID_LEN);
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

/* gRPC's clients take a number that they do not know for UNKNOWN. */
static uint32_t grpc_parse(struct word w)
{
	int64_t status;
	if (!number_parse(w, &status))
		return 0;
	return status >= 0 && status < (int64_t)ARRAY_SIZE(grpc_statuses) ? (uint32_t)status : GRPC_UNKNOWN;
}

/* A server of HTTP/2 may reset a stream after a whole answer. */
static enum door_abort abort_parse(struct word service)
{
	struct word state = word_after(service, '!');
	if (state.n < 2 || state.p[1] != 'D' || memmem(service.p, service.n, ".h2c", strlen(".h2c")))
		return DOOR_ABORT_NONE;
	return *state.p == 'S' ? DOOR_ABORT_TASK : DOOR_ABORT_CLIENT;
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
	struct word server = word_after(service, '/');
	id_parse(service, out->service.s);
	id_parse(server, out->task.s);
	out->abort = out->code == 200 ? abort_parse(service) : DOOR_ABORT_NONE;
	out->grpc = grpc_parse(word_after(server, '/'));
	return true;
}

bool door_line_failed(const struct door_line *l)
{
	return l->code >= 500 || grpc_statuses[l->grpc].code >= 500;
}

const char *door_grpc_text(uint32_t status)
{
	return grpc_statuses[status < ARRAY_SIZE(grpc_statuses) ? status : GRPC_UNKNOWN].text;
}
