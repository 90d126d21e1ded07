/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/repository.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/core/cause.h"
#include "base/core/mem.h"
#include "base/text/url.h"

#define MASK "********"
#define CREDENTIAL_NAMES "pass|secret|token|key|sas|credential|header"
#define SECRET_MIN 4 /* A shorter secret would match parts of many words. */
#define TOKEN_MIN 12 /* A shorter part of a path or a query is hidden only within its URL. */

/* ---- URLs ---- */

/* These are offsets in the text after "://". The login is before the host, and the path and the query are after it. */
struct host {
	size_t begin, end;
};

/* An @ after a slash may end a login or be a part of the path. Such a URL gets an empty host at its beginning. */
static struct host find_host(const char *rest, size_t n)
{
	struct url url = url_parse_rest(rest, n, URL_WEB);

	if (memchr(url.path.p, '@', url.path.n))
		return (struct host){ 0 };
	return (struct host){ .begin = (size_t)(url.server.p - rest), .end = url.authority.n };
}

/* Returns the comma with which the parameters of "rclone:REMOTE,NAME=VALUE:PATH" begin, or NULL. */
static const char *rclone_parameters(const char *address)
{
	if (!starts_with(address, "rclone:") || !strchr(address, '='))
		return NULL;
	return strchr(address, ',');
}

/* Is the path of a REST server too short and too plain for a token? */
static bool is_plain_name(const char *path)
{
	return strlen(path) <= TOKEN_MIN && !path[strspn(path, "/abcdefghijklmnopqrstuvwxyz0123456789_-.")];
}

char *repository_shown(const char *address)
{
	if (*address == '/')
		return xstrdup(address);

	const char *parameters = rclone_parameters(address);
	if (parameters)
		return xasprintf("%.*s," MASK, (int)(parameters - address), address);

	CLEAN_BUF struct buf shown = { 0 };
	const char *path = address;
	const char *rest = url_rest(address);
	if (rest) {
		struct host host = find_host(rest, strlen(rest));
		buf_put(&shown, address, (size_t)(rest - address));
		if (!host.end)
			return xasprintf("%s" MASK, buf_str(&shown));

		buf_put(&shown, rest + host.begin, host.end - host.begin);
		path = rest + host.end;
	}

	if (starts_with(address, "rest:") && !is_plain_name(path))
		return xasprintf("%s%s" MASK, buf_str(&shown), rest ? "/" : "rest:");

	size_t n = strcspn(path, "?");
	return xasprintf("%s%.*s%s", buf_str(&shown), (int)n, path, path[n] ? "?" MASK : "");
}

/* ---- secrets ---- */

/* Returns the byte of the escape %XX with which text begins, or -1. */
static int escaped_byte(const char *text)
{
	if (text[0] != '%' || !isxdigit((unsigned char)text[1]) || !isxdigit((unsigned char)text[2]))
		return -1;
	return (int)strtol((char[]){ text[1], text[2], '\0' }, NULL, 16);
}

/* Adds the secret as it is written, and with its escapes decoded. */
static void add_secret(const char *secret, size_t min, struct str_list *secrets)
{
	CLEAN_BUF struct buf plain = { 0 };
	if (strlen(secret) < min)
		return;

	for (const char *p = secret; *p;) {
		int byte = escaped_byte(p);
		buf_put_u8(&plain, (uint8_t)(byte > 0 ? byte : *p));
		p += byte > 0 ? strlen("%XX") : 1;
	}
	strs_add_once(secrets, secret);
	strs_add_once(secrets, buf_str(&plain));
}

static void add_parts(const char *text, const char *separators, size_t min, struct str_list *secrets)
{
	CLEAN_FREE char *copy = xstrdup(text);

	for (char *rest = copy; rest;)
		add_secret(strsep(&rest, separators), min, secrets);
}

static void add_variables(const char *text, const char *separators, struct str_list *secrets)
{
	CLEAN_FREE char *copy = xstrdup(text);

	for (char *rest = copy; rest;) {
		char *value = strsep(&rest, separators);
		const char *name = strsep(&value, "=");
		if (!value || !text_has_any(name, CREDENTIAL_NAMES))
			continue;

		value += strspn(value, " '\"");
		add_secret(value, SECRET_MIN, secrets);
		add_parts(value, " &'\"", TOKEN_MIN, secrets);
	}
}

void repository_add_variables(const char *lines, struct str_list *secrets)
{
	add_variables(lines, "\r\n", secrets);
}

/* Go quotes a password up to its first slash if it cannot parse the URL. A login without a password is a token. */
static void add_login(const char *text, size_t n, struct str_list *secrets)
{
	CLEAN_FREE char *login = xstrndup(text, n);
	const char *colon = strchr(login, ':');
	const char *password = colon ? colon + 1 : login;

	add_secret(password, SECRET_MIN, secrets);
	add_parts(password, "/?#", SECRET_MIN, secrets);
}

void repository_add_secrets(const char *address, struct str_list *secrets)
{
	if (*address == '/')
		return;

	const char *parameters = rclone_parameters(address);
	if (parameters)
		add_variables(parameters, ",:", secrets);

	const char *rest = url_rest(address) ?: address;
	const char *at = strrchr(rest, '@');
	if (at)
		add_login(rest, (size_t)(at - rest), secrets);

	const char *hidden = strpbrk(rest, starts_with(address, "rest:") ? "/?" : "?");
	if (!hidden)
		return;

	add_secret(hidden + 1, TOKEN_MIN, secrets);
	add_parts(hidden, "/?#&=", TOKEN_MIN, secrets);
	add_variables(hidden, "?&", secrets);
}

/* ---- texts ---- */

/* Returns the length of the secret with which text begins, or 0. Go escapes a byte as %XX in a URL, and with \ between quotes. */
static size_t match(const char *text, const char *secret)
{
	const char *p = text;

	if (starts_with(text, secret))
		return strlen(secret);

	for (; *secret; secret++) {
		if (escaped_byte(p) == (unsigned char)*secret)
			p += strlen("%XX");
		else if (p[0] == '\\' && p[1] == *secret)
			p += 2;
		else if (*p == *secret || (*p == '+' && *secret == ' '))
			p++;
		else
			return 0;
	}
	return (size_t)(p - text);
}

/* A URL ends at a space, or at a quote that is not escaped. */
static size_t url_length(const char *text)
{
	size_t n = 0;

	while (text[n] && !isspace((unsigned char)text[n]) && text[n] != '"')
		n += text[n] == '\\' && text[n + 1] ? 2 : 1;
	return n;
}

/* Returns the offset of an ending such as "/data/1f" or "/config", or n if the n bytes of the path have none. */
static size_t find_file(const char *path, size_t n)
{
	static const char *const names[] = { "/config", "/data", "/index", "/keys", "/locks", "/snapshots" };

	for (size_t begin = n; begin--;) {
		for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
			if (!starts_with(path + begin, names[i]))
				continue;

			size_t id = begin + strlen(names[i]);
			bool ends_path = id + strspn(path + id, "/0123456789abcdef") >= n;
			return ends_path ? begin : n;
		}
	}
	return n;
}

static void hide(bool *hidden, size_t begin, size_t end)
{
	for (size_t i = begin; i < end; i++)
		hidden[i] = true;
}

/* rest follows "://", and hidden has a flag for each of its bytes. */
static void hide_in_url(const char *rest, bool *hidden)
{
	size_t n = url_length(rest);
	struct host host = find_host(rest, n);

	if (host.begin)
		hide(hidden, 0, host.begin - strlen("@"));
	size_t path = host.end ? host.end + strlen("/") : 0;
	hide(hidden, path, host.end + find_file(rest + host.end, n - host.end));
}

char *repository_mask(const char *text, const struct str_list *secrets)
{
	size_t n = strlen(text);
	CLEAN_FREE bool *hidden = xcalloc(n + 1, sizeof(*hidden));
	struct buf masked = { 0 };

	for (size_t i = 0; i < n; i++)
		for (size_t k = 0; k < secrets->n; k++)
			hide(hidden, i, i + match(text + i, secrets->v[k]));
	for (const char *rest = url_rest(text); rest; rest = url_rest(rest))
		hide_in_url(rest, hidden + (rest - text));

	for (size_t i = 0; i < n; i++) {
		if (!hidden[i])
			buf_put_u8(&masked, (uint8_t)text[i]);
		else if (!hidden[i + 1])
			buf_puts(&masked, MASK);
	}
	return buf_take_str(&masked);
}
