/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/net/http.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/core/mem.h"

#define HEADER_MAX (64 * 1024)
#define LINE_MAX_ (16 * 1024)

void http_parser_init(struct http_parser *p, bool head)
{
	struct buf line = p->line;

	buf_clear(&line);
	*p = (struct http_parser){ .state = HP_STATUS, .head = head, .keep_alive = true, .line = line };
}

void http_parser_fini(struct http_parser *p)
{
	buf_fini(&p->line);
}

static int status_line(struct http_parser *p, const char *s, struct mesh_err *err)
{
	int minor, status;

	if (sscanf(s, "HTTP/1.%1d %3d", &minor, &status) != 2 || status < 100 || status > 599)
		return mesh_fail(err, MESH_E_PROTOCOL, "the daemon does not speak HTTP");
	p->status = status;
	p->keep_alive = minor > 0;
	p->state = HP_HEADER;
	return 0;
}

static int header_line(struct http_parser *p, char *s, struct mesh_err *err)
{
	char *colon = strchr(s, ':');

	if (!colon)
		return mesh_fail(err, MESH_E_PROTOCOL, "malformed header in the daemon's answer");
	*colon = 0;
	char *v = colon + 1;
	while (*v == ' ' || *v == '\t')
		v++;
	if (p->headers)
		smap_set(p->headers, s, v);
	if (!strcasecmp(s, "content-length")) {
		char *end;
		errno = 0;
		p->left = strtoull(v, &end, 10);
		if (end == v || *end || errno || !isdigit((unsigned char)*v))
			return mesh_fail(err, MESH_E_PROTOCOL, "malformed Content-Length in the daemon's answer");
		p->has_length = true;
	} else if (!strcasecmp(s, "transfer-encoding")) {
		p->chunked = !strcasecmp(v, "chunked");
	} else if (!strcasecmp(s, "connection")) {
		if (!strcasecmp(v, "close"))
			p->keep_alive = false;
	} else if (!strcasecmp(s, "api-version")) {
		snprintf(p->api_version, sizeof(p->api_version), "%s", v);
	} else if (!strcasecmp(s, "content-type")) {
		snprintf(p->content_type, sizeof(p->content_type), "%s", v);
	}
	return 0;
}

static void headers_end(struct http_parser *p)
{
	if (p->status == 101) {
		p->state = HP_TAKEN;
	} else if (p->status < 200) {
		p->state = HP_STATUS; /* 100 Continue: another response follows */
		p->has_length = p->chunked = false;
	} else if (p->head || p->status == 204 || p->status == 304) {
		p->state = HP_DONE;
	} else if (p->chunked) {
		p->state = HP_CHUNK;
	} else if (p->has_length) {
		p->state = p->left ? HP_LENGTH : HP_DONE;
	} else {
		p->state = HP_EOF;
		p->keep_alive = false;
	}
}

static int chunk_size(struct http_parser *p, const char *s, struct mesh_err *err)
{
	char *end;

	errno = 0;
	p->left = strtoull(s, &end, 16);
	if (end == s || errno || !isxdigit((unsigned char)*s) || (*end && *end != ';' && *end != ' '))
		return mesh_fail(err, MESH_E_PROTOCOL, "malformed chunk in the daemon's answer");
	p->state = p->left ? HP_DATA : HP_TRAILER;
	return 0;
}

static int take_line(struct http_parser *p, struct mesh_err *err)
{
	char *s = (char *)buf_str(&p->line);
	int rc = 0;

	switch (p->state) {
	case HP_STATUS:
		rc = *s ? status_line(p, s, err) : 0;
		break;
	case HP_HEADER:
		if (*s)
			rc = header_line(p, s, err);
		else
			headers_end(p);
		break;
	case HP_CHUNK:
		rc = chunk_size(p, s, err);
		break;
	case HP_DATA_END:
		if (*s)
			rc = mesh_fail(err, MESH_E_PROTOCOL, "malformed chunk in the daemon's answer");
		p->state = HP_CHUNK;
		break;
	default: /* HP_TRAILER */
		if (!*s)
			p->state = HP_DONE;
		break;
	}
	buf_clear(&p->line);
	return rc;
}

/* Collects bytes up to a newline; returns how many were used. */
static size_t collect_line(struct http_parser *p, const uint8_t *in, size_t n, bool *whole)
{
	const uint8_t *nl = memchr(in, '\n', n);
	size_t len = nl ? (size_t)(nl - in) : n;

	buf_put(&p->line, in, len);
	p->header_bytes += len + 1;
	*whole = nl != NULL;
	if (nl && p->line.len && p->line.data[p->line.len - 1] == '\r')
		p->line.len--;
	return nl ? len + 1 : len;
}

int http_parser_feed(struct http_parser *p, const void *in, size_t n, size_t *used, struct buf *body,
                     struct mesh_err *err)
{
	const uint8_t *at = in, *end = at + n;
	int rc = 0;

	while (at < end && p->state != HP_DONE && p->state != HP_TAKEN && !rc) {
		size_t have = (size_t)(end - at);
		if (p->state == HP_EOF) {
			buf_put(body, at, have);
			at = end;
		} else if (p->state == HP_LENGTH || p->state == HP_DATA) {
			size_t take = have < p->left ? have : (size_t)p->left;
			buf_put(body, at, take);
			at += take;
			p->left -= take;
			if (!p->left)
				p->state = p->state == HP_DATA ? HP_DATA_END : HP_DONE;
			p->header_bytes = 0;
		} else {
			bool whole;
			at += collect_line(p, at, have, &whole);
			if (p->line.len > LINE_MAX_ || p->header_bytes > HEADER_MAX)
				rc = mesh_fail(err, MESH_E_PROTOCOL, "header in the daemon's answer is too long");
			else if (whole && memchr(p->line.data ? p->line.data : (const uint8_t *)"", 0, p->line.len))
				rc = mesh_fail(err, MESH_E_PROTOCOL, "malformed header in the daemon's answer");
			else if (whole)
				rc = take_line(p, err);
		}
	}
	*used = (size_t)(at - (const uint8_t *)in);
	return rc;
}

int http_parser_eof(struct http_parser *p, struct mesh_err *err)
{
	if (p->state == HP_EOF)
		p->state = HP_DONE;
	if (p->state == HP_DONE)
		return 0;
	return mesh_fail(err, MESH_E_CLOSED, "the daemon closed the connection in the middle of an answer");
}

void url_escape(struct buf *out, const char *text)
{
	for (; *text; text++) {
		if (isalnum((unsigned char)*text) || strchr("-_.~", *text))
			buf_put(out, text, 1);
		else
			buf_printf(out, "%%%02X", (unsigned char)*text);
	}
}
