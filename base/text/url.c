/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/url.h"

#include <string.h>

#include "base/core/mem.h"

#define SCHEME_END "://"

static struct url_part between(const char *begin, const char *end)
{
	return (struct url_part){ begin, (size_t)(end - begin) };
}

static bool is_one_of(char c, const char *chars)
{
	return c && strchr(chars, c);
}

static void split_server(struct url *url)
{
	const char *begin = url->server.p, *end = begin + url->server.n;
	const char *colon = memrchr(begin, ':', url->server.n);

	if (colon && !memchr(colon, ']', (size_t)(end - colon))) {
		url->port = between(colon + 1, end);
		end = colon;
	}

	url->host = between(begin, end);
	url->bracketed = url->host.n >= strlen("[]") && *begin == '[' && end[-1] == ']';
	url->name = url->bracketed ? between(begin + 1, end - 1) : url->host;
}

struct url url_parse_rest(const char *rest, size_t n, enum url_form form)
{
	const char *end = rest + n;
	struct url url = { .rest = between(rest, end) };

	const char *path = url.rest.p;
	while (path < end && !is_one_of(*path, form == URL_WEB ? "/?#" : "/"))
		path++;
	url.authority = between(url.rest.p, path);
	url.path = between(path, end);

	const char *at = memrchr(url.authority.p, '@', url.authority.n);
	if (at)
		url.login = between(url.authority.p, at);
	url.server = at ? between(at + 1, path) : url.authority;
	split_server(&url);
	return url;
}

struct url url_parse(const char *text, enum url_form form)
{
	const char *rest = url_rest(text) ?: text;
	struct url url = url_parse_rest(rest, strlen(rest), form);

	if (rest != text)
		url.scheme = between(text, rest - strlen(SCHEME_END));
	return url;
}

const char *url_rest(const char *text)
{
	const char *scheme_end = strstr(text, SCHEME_END);

	return scheme_end ? scheme_end + strlen(SCHEME_END) : NULL;
}

const char *url_after(const char *text, const char *scheme)
{
	if (!text || !starts_with(text, scheme) || !starts_with(text + strlen(scheme), SCHEME_END))
		return NULL;
	return text + strlen(scheme) + strlen(SCHEME_END);
}

bool url_is_http(const char *text)
{
	return url_after(text, "https") || url_after(text, "http");
}

char *url_part_dup(struct url_part part)
{
	return xstrndup(part.p ?: "", part.n);
}

bool url_part_is_of(struct url_part part, const char *chars)
{
	for (size_t i = 0; i < part.n; i++)
		if (!is_one_of(part.p[i], chars))
			return false;
	return part.n > 0;
}

bool url_host_is_plain(const struct url *url)
{
	return url_part_is_of(url->name, url->bracketed ? URL_IPV6_CHARS : URL_NAME_CHARS);
}

int url_port(const struct url *url)
{
	int port = 0;

	if (!url_part_is_of(url->port, "0123456789"))
		return -1;
	for (size_t i = 0; i < url->port.n; i++) {
		port = port * 10 + (url->port.p[i] - '0');
		if (port > UINT16_MAX)
			return -1;
	}
	return port;
}
