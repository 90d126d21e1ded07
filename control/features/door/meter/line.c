/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/meter/line.h"

#include "base/core/mem.h"

enum field { STATUS, QUEUE_MS, CONNECT_MS, ANSWER_MS, ALL_MS, NUMBERS };
#define DIGITS_MAX 9 /* Further digits of a number are ignored. */
#define STATUS_MAX 999

#define GRPC_UNKNOWN 2

/* Each status of gRPC stands for the status of HTTP that google/rpc/code.proto gives it. */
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

/* Returns an empty word if w has no c. */
static struct word word_after(struct word w, char c)
{
	const char *at = memchr(w.p, c, w.n);
	if (!at)
		return (struct word){ w.p, 0 };
	return (struct word){ at + 1, w.n - (size_t)(at + 1 - w.p) };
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
		if (i < DIGITS_MAX)
			*out = *out * 10 + (w.p[i] - '0');
	}
	return w.n > 0;
}

/* gRPC's clients take a number that they do not know for UNKNOWN. */
static uint32_t grpc_parse(struct word w)
{
	int64_t status;
	if (!number_parse(w, &status))
		return 0;
	if (status < 0 || status >= (int64_t)ARRAY_SIZE(grpc_statuses))
		return GRPC_UNKNOWN;
	return (uint32_t)status;
}

/* In HAProxy's termination state, the first letter is the side (S: server), and the second the phase (D: data). */
static enum door_abort abort_parse(struct word service)
{
	struct word state = word_after(service, '!');
	if (state.n < 2)
		return DOOR_ABORT_NONE;

	bool reset_by_lua = state.p[0] == 'L' && state.p[1] == 'H'; /* answers.lua has found the answer broken. */
	if (state.p[1] != 'D' && !reset_by_lua)
		return DOOR_ABORT_NONE;

	/* A server of HTTP/2 may reset a stream after a whole answer. */
	if (memmem(service.p, service.n, ".h2c", strlen(".h2c")))
		return DOOR_ABORT_NONE;
	return state.p[0] == 'S' || reset_by_lua ? DOOR_ABORT_TASK : DOOR_ABORT_CLIENT;
}

/* The termination state PR says that the proxy could not read the request. */
static bool is_unreadable(struct word service)
{
	struct word state = word_after(service, '!');
	return state.n >= 2 && !memcmp(state.p, "PR", 2);
}

/* The termination state K says that the daemon has ended the request, which it does for a policy. */
static bool was_forbidden(struct word service)
{
	struct word state = word_after(service, '!');
	return state.n && *state.p == 'K';
}

static void set_timing(struct door_line *out, const int64_t numbers[NUMBERS])
{
	out->forwarded = numbers[QUEUE_MS] >= 0;
	out->answered = numbers[CONNECT_MS] >= 0 && numbers[ANSWER_MS] >= 0;

	int64_t ms = numbers[ALL_MS];
	if (out->answered)
		ms = numbers[QUEUE_MS] + numbers[CONNECT_MS] + numbers[ANSWER_MS];
	out->ms = out->forwarded && ms > 0 ? (uint32_t)ms : 0;
}

bool door_line_parse(const char *text, size_t n, struct door_line *out)
{
	const char *p = text;
	const char *end = text + n;
	int64_t numbers[NUMBERS];
	for (size_t i = 0; i < NUMBERS; i++)
		if (!number_parse(next_word(&p, end), &numbers[i]))
			return false;

	struct word route = next_word(&p, end);
	struct word service = next_word(&p, end);
	struct word name = word_before(route, '/');
	if (name.n && *name.p != *DOOR_CALLER) /* A caller may be "vpn:laptop". */
		name = word_before(name, ':');
	if (!name.n || name.n > DOOR_HOST_MAX || !service.n || numbers[STATUS] > STATUS_MAX)
		return false;

	out->code = numbers[STATUS] < 0 ? DOOR_CODE_NONE : (uint32_t)numbers[STATUS];
	out->more = p;
	out->more_len = (size_t)(end - p);
	set_timing(out, numbers);
	/* HAProxy 3.0 writes 500 for it, whatever the task has answered. */
	if (out->code == 500 && was_forbidden(service))
		out->code = out->answered ? 200 : 403;

	memcpy(out->name, name.p, name.n);
	out->name[name.n] = '\0';
	if (streq(out->name, "-"))
		out->name[0] = '\0';

	struct word server = word_after(service, '/');
	id_parse(service, out->service.s);
	id_parse(server, out->task.s);
	out->abort = out->code == 200 ? abort_parse(service) : DOOR_ABORT_NONE;
	out->grpc = grpc_parse(word_after(server, '/'));
	out->not_http = out->code == 400 && *out->name == *DOOR_CALLER && is_unreadable(service);
	out->in_circle = false;
	return true;
}

static bool address_parse(struct word w, struct ip_addr *out)
{
	char text[IP_ADDR_TEXT_MAX];
	if (w.n >= sizeof(text))
		return false;

	memcpy(text, w.p, w.n);
	text[w.n] = '\0';
	return !ip_addr_parse(text, out, NULL);
}

bool door_line_refused(const struct door_line *l, struct dp_refused *out)
{
	const char *p = l->more, *end = l->more + l->more_len;
	int64_t port;
	if (l->code != 403 || l->answered || *l->name != *DOOR_CALLER)
		return false;

	*out = (struct dp_refused){ .service = l->service, .count = 1 };
	if (!address_parse(next_word(&p, end), &out->from) || !address_parse(next_word(&p, end), &out->vip))
		return false;
	if (!number_parse(next_word(&p, end), &port) || port <= 0 || port > UINT16_MAX)
		return false;

	out->port = (uint16_t)port;
	return true;
}

/* HAProxy may write 400 when the client stops waiting. */
bool door_line_abandoned(const struct door_line *l)
{
	return l->forwarded && (l->code == DOOR_CODE_NONE || (l->code == 400 && !l->answered));
}

bool door_line_failed(const struct door_line *l)
{
	if (l->code >= 500 || grpc_statuses[l->grpc].code >= 500)
		return true;
	return door_line_abandoned(l) || l->abort == DOOR_ABORT_TASK || l->not_http || l->in_circle;
}

const char *door_grpc_text(uint32_t status)
{
	return grpc_statuses[status < ARRAY_SIZE(grpc_statuses) ? status : GRPC_UNKNOWN].text;
}
