/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/distribution/challenge.h"

#include <ctype.h>
#include <jansson.h>
#include <string.h>

#include "base/text/base64.h"
#include "base/core/mem.h"
#include "control/distribution/config.h"

#define MAX_TOKEN 65536
#define MAX_COMPLAINT 350

static const struct go_field *const answer_type =
	GO_OF(GO_STRUCT,
              GO_FIELDS({ "token" }, { "access_token" }, { "refresh_token" }, { "details" }, { "error_description" },
                        { "message" }, { "errors", GO_LIST, GO_OF(GO_STRUCT, GO_FIELDS({ "code" }, { "message" })) }));

struct text {
	const char *p, *end;
};

static void skip(struct text *t, const char *chars)
{
	while (t->p < t->end && *t->p && strchr(chars, *t->p))
		t->p++;
}

static size_t word(struct text *t, char *out, size_t size)
{
	size_t n = 0;
	for (; t->p < t->end && *t->p > ' ' && *t->p < 127 && !strchr("=,\"", *t->p); t->p++)
		if (n + 1 < size)
			out[n++] = *t->p;
	out[n] = '\0';
	return n;
}

/* False: the value does not fit, or has control characters. */
static bool value(struct text *t, char *out, size_t size)
{
	bool quoted = t->p < t->end && *t->p == '"', good = true;
	size_t n = 0;
	for (t->p += quoted; t->p < t->end && (quoted ? *t->p != '"' : !strchr(", \t", *t->p)); t->p++) {
		if (quoted && *t->p == '\\' && t->p + 1 < t->end)
			t->p++;
		good = good && n + 1 < size && *t->p >= ' ' && *t->p < 127;
		if (good)
			out[n++] = *t->p;
	}
	t->p += quoted && t->p < t->end;
	out[good ? n : 0] = '\0';
	return good;
}

/* A challenge whose realm or service cannot be read is of no use. */
static void parameter(struct text *t, const char *name, struct challenge *c)
{
	char junk[1];
	bool good = true;
	if (!strcasecmp(name, "realm"))
		good = value(t, c->realm, sizeof(c->realm));
	else if (!strcasecmp(name, "service"))
		good = value(t, c->service, sizeof(c->service));
	else if (!strcasecmp(name, "scope"))
		(void)value(t, c->scope, sizeof(c->scope));
	else
		(void)value(t, junk, sizeof(junk));
	if (!good)
		c->scheme = CHALLENGE_NONE;
}

void challenge_read(const char *header, size_t n, struct challenge *out)
{
	struct text t = { header, header + n };
	struct challenge one = { 0 };
	char name[32];
	while (t.p < t.end) {
		skip(&t, ", \t");
		size_t len = word(&t, name, sizeof(name));
		skip(&t, " \t");
		if (t.p < t.end && *t.p == '=') { /* a parameter of the current challenge */
			t.p++;
			skip(&t, " \t");
			parameter(&t, name, &one);
		} else if (len) { /* the next challenge */
			if (one.scheme > out->scheme)
				*out = one;
			one = (struct challenge){ .scheme = !strcasecmp(name, "bearer")  ? CHALLENGE_BEARER
				                            : !strcasecmp(name, "basic") ? CHALLENGE_BASIC
				                                                         : CHALLENGE_NONE };
		} else if (t.p < t.end) {
			t.p++;
		}
	}
	if (one.scheme > out->scheme)
		*out = one;
}

/* Goes into a header: only visible ASCII. */
static bool token_ok(const char *s)
{
	size_t n = 0;
	for (; s[n]; n++)
		if (s[n] <= ' ' || s[n] >= 127)
			return false;
	return n > 0 && n <= MAX_TOKEN;
}

static char *token_at(const char *json, size_t n, const char *key)
{
	json_auto_t *root = gojson_tree(json, n, answer_type);
	const char *s = json_string_value(json_object_get(root, key));
	return s && token_ok(s) ? xstrdup(s) : NULL;
}

char *challenge_token(const char *json, size_t n)
{
	char *token = token_at(json, n, "token");
	return token ? token : token_at(json, n, "access_token");
}

char *challenge_identity(const char *json, size_t n)
{
	return token_at(json, n, "refresh_token");
}

static const char *text_at(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));
	return text && *text ? text : NULL;
}

/* {"errors":[{"code":"NAME_UNKNOWN","message":"..."}]} gives "name unknown: ...", as in Docker's engine. */
static char *json_complaint(const json_t *root)
{
	static const char *const keys[] = { "details", "error_description", "message" };
	const json_t *error = json_array_get(json_object_get(root, "errors"), 0);
	const char *text = text_at(error, "message");
	CLEAN_FREE char *code = xstrdup(text_at(error, "code"));
	for (size_t i = 0; i < ARRAY_SIZE(keys) && !text; i++)
		text = text_at(root, keys[i]);
	for (char *p = code; p && *p; p++)
		*p = *p == '_' ? ' ' : (char)tolower((unsigned char)*p);
	if (!code || !text)
		return xstrdup(text ? text : code);
	return strncasecmp(text, code, strlen(code)) ? xasprintf("%s: %s", code, text) : xstrdup(text);
}

/* Plain text, or <Error><Message>TEXT</Message></Error>. Pages of HTML give nothing. */
static char *text_complaint(const char *body, size_t n)
{
	static const char tag[] = "<Message>";
	CLEAN_FREE char *all = xstrndup(body, n);
	const char *message = strstr(all, tag), *text = message ? message + strlen(tag) : all + strspn(all, " \t\r\n");
	size_t len = strcspn(text, "<\r\n");
	for (size_t i = 0; i < len; i++)
		if ((unsigned char)text[i] < ' ' || (unsigned char)text[i] > '~')
			return NULL;
	return len && *text != '{' ? xstrndup(text, len) : NULL;
}

/* Cuts UTF-8 between two characters, and replaces those that control a terminal. */
static void make_line(char *text)
{
	size_t n = strnlen(text, MAX_COMPLAINT);
	while (n && (text[n] & 0xc0) == 0x80)
		n--;
	text[n] = '\0';
	for (unsigned char *p = (unsigned char *)text; *p; p++)
		if (*p == 0xc2 && p[1] && p[1] < 0xa0)
			p[0] = p[1] = ' ';
		else if (*p < ' ' || *p == 0x7f)
			*p = ' ';
}

char *challenge_complaint(const char *body, size_t n)
{
	if (!n)
		return NULL;
	json_t *root = gojson_tree(body, n, answer_type);
	char *out = json_is_object(root) ? json_complaint(root) : text_complaint(body, n);
	json_decref(root);
	if (out)
		make_line(out);
	return out;
}

int credentials_read(const char *json, size_t n, struct credentials *out, struct mesh_err *err)
{
	json_t *root = json_loadb(json, n, 0, NULL), *entry = NULL, *any;
	const char *host;
	if (!root)
		return mesh_fail(err, MESH_E_INVALID, "the file with credentials has no JSON");
	json_object_foreach(json_object_get(root, "auths"), host, any)
		entry = any;
	const char *pair = json_string_value(json_object_get(entry, "auth"));
	const char *token = json_string_value(json_object_get(entry, "identitytoken"));
	if (pair) {
		struct buf b = { 0 };
		base64_decode_lenient(pair, &b);
		const char *text = buf_str(&b), *colon = strchr(text, ':');
		if (colon) {
			out->user = xstrndup(text, (size_t)(colon - text));
			out->password = xstrdup(colon + 1);
		}
		buf_fini_secret(&b);
	}
	if (token && *token)
		out->token = xstrdup(token);
	json_decref(root);
	return 0;
}

void credentials_wipe(struct credentials *c)
{
	char *all[] = { c->user, c->password, c->token };
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		free_secret(all[i]);
	}
	*c = (struct credentials){ 0 };
}
