/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/helpers/webhooks/request.h"

#include <strings.h>

#include "base/core/mem.h"
#include "control/model/stacks/follow.h"

#define REQUEST_LINE_MAX (16u << 10)

/* field must be zeroed. It stays empty if the text does not fit. */
static void set_field(char *field, size_t size, const char *text, size_t n)
{
	if (n < size)
		memcpy(field, text, n);
}

/* Copies the first value of this header that fits and is not empty. */
static void copy_header(const struct str_map *headers, const char *name, char *field, size_t size)
{
	for (size_t i = 0; i < headers->n; i++) {
		if (strcasecmp(headers->v[i].key, name))
			continue;

		set_field(field, size, headers->v[i].value, strlen(headers->v[i].value));
		if (*field)
			return;
	}
}

static unsigned question_of(struct webhook_request *r, struct webhook_question *q)
{
	const char *line = buf_str(&r->line);
	const char *blank = strchr(line, ' ');
	if (!blank || !starts_with(blank + 1, MD_PUSH_PATH))
		return 404;

	const char *stack = blank + 1 + strlen(MD_PUSH_PATH);
	size_t n = strcspn(stack, "/? ");
	size_t slashes = strspn(stack + n, "/");
	bool path_goes_on = strcspn(stack + n + slashes, "? ") > 0;
	if (!n || path_goes_on)
		return 404;
	if (!starts_with(line, "POST "))
		return 405;

	*q = (struct webhook_question){ .body_bytes = (uint32_t)r->body.len };
	set_field(q->stack, sizeof(q->stack), stack, n);
	copy_header(&r->headers, "X-Hub-Signature-256", q->github, sizeof(q->github));
	copy_header(&r->headers, "X-Gitea-Signature", q->gitea, sizeof(q->gitea));
	copy_header(&r->headers, "X-Gitlab-Token", q->gitlab, sizeof(q->gitlab));
	return 200;
}

/* Collects the request line, and returns how many of the bytes belong to it. */
static size_t take_line(struct webhook_request *r, const char *p, size_t n)
{
	const char *end = memchr(p, '\n', n);
	size_t used = end ? (size_t)(end + 1 - p) : n;
	buf_put(&r->line, p, used);

	/* The parser knows only answers. The rest of a request is like that of an answer whose default length is 0. */
	if (end)
		r->http = (struct http_parser){
			.state = HP_HEADER, .status = 200, .has_length = true, .headers = &r->headers
		};
	return used;
}

unsigned webhook_request_feed(struct webhook_request *r, const char *p, size_t n, struct webhook_question *out)
{
	size_t used = 0;
	if (r->http.state == HP_STATUS)
		used = take_line(r, p, n);
	if (r->line.len > REQUEST_LINE_MAX)
		return 400;

	if (http_parser_feed(&r->http, p + used, n - used, &used, &r->body, NULL))
		return 400;
	if (r->body.len > WEBHOOK_BODY_MAX || r->http.left > WEBHOOK_BODY_MAX - r->body.len)
		return 413;

	return r->http.state == HP_DONE ? question_of(r, out) : 0;
}

void webhook_request_fini(struct webhook_request *r)
{
	http_parser_fini(&r->http);
	buf_fini(&r->line);
	buf_fini(&r->body);
	smap_clear(&r->headers);
}
