/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/spec/routes/htpasswd.h"

#include <ctype.h>

#include "base/core/mem.h"
#include "base/text/text.h"

#define DIGITS "0123456789"
#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS
#define CRYPT64 ALPHANUMERIC "./"
#define USER_MAX 255
#define HASH_MAX_MS 256 /* a thread of the proxy serves nobody meanwhile */
#define NO_HASH (-1)

static bool is_digest(const char *s, size_t n)
{
	return strspn(s, CRYPT64) == n && !s[n];
}

static bool is_salted(const char *s, size_t salt_max, size_t digest)
{
	size_t salt = strspn(s, CRYPT64);
	return salt && salt <= salt_max && s[salt] == '$' && is_digest(s + salt + 1, digest);
}

static long bcrypt_ms(const char *s)
{
	if (strspn(s, DIGITS) != 2 || s[2] != '$' || !is_digest(s + 3, 53))
		return NO_HASH;
	long cost = strtol(s, NULL, 10);
	return cost < 4 || cost > 31 ? NO_HASH : 1L << (cost - 4);
}

static long sha_crypt_ms(const char *s, size_t digest)
{
	long rounds = 5000;
	if (starts_with(s, "rounds=")) {
		s += strlen("rounds=");
		size_t n = strspn(s, DIGITS);
		if (n < 4 || *s == '0' || s[n] != '$')
			return NO_HASH;
		rounds = strtol(s, NULL, 10);
		s += n + 1;
	}
	return is_salted(s, 16, digest) ? rounds / 1000 : NO_HASH;
}

static long hash_ms(const char *hash)
{
	if (starts_with(hash, "{SHA}"))
		return strspn(hash + 5, ALPHANUMERIC "+/") == 27 && streq(hash + 32, "=") ? 0 : NO_HASH;
	if (starts_with(hash, "$apr1$"))
		return is_salted(hash + 6, 8, 22) ? 0 : NO_HASH;
	if (starts_with(hash, "$1$"))
		return is_salted(hash + 3, 8, 22) ? 1 : NO_HASH;
	if (starts_with(hash, "$2a$") || starts_with(hash, "$2b$") || starts_with(hash, "$2y$"))
		return bcrypt_ms(hash + 4);
	if (starts_with(hash, "$5$") || starts_with(hash, "$6$"))
		return sha_crypt_ms(hash + 3, hash[1] == '5' ? 43 : 86);
	return NO_HASH;
}

unsigned htpasswd_crypt_ms(const char *hash)
{
	return (unsigned)hash_ms(hash);
}

/* Returns what is wrong with the line, or NULL. A comment may follow the hash. */
static const char *add_user(char *line, struct str_map *users)
{
	const char *name = strsep(&line, ":"), *hash = strsep(&line, ": \t");
	if (!hash || !*name || strlen(name) > USER_MAX)
		return "it is not USER:HASH, as htpasswd -nB USER prints it";
	for (const char *c = name; *c; c++)
		if (iscntrl((unsigned char)*c))
			return "the user's name has a control character";
	if (starts_with(hash, "$$"))
		return "a secret has single $ signs; only stack files double them";
	if (hash_ms(hash) == NO_HASH)
		return "its hash is none of bcrypt, apr1, {SHA}, $1$, $5$, $6$: make one with htpasswd -nB USER";
	if (hash_ms(hash) > HASH_MAX_MS)
		return "its hash would hold up other names: use bcrypt with a cost of 12 at most (htpasswd -nB USER)";
	smap_set(users, name, hash);
	return users->n > HTPASSWD_USERS_MAX ? "more than 1000 users: use forward authentication" : NULL;
}

int htpasswd_parse(const struct bytes *text, struct str_map *users, struct mesh_err *err)
{
	__attribute__((cleanup(buf_fini_secret))) struct buf plain = { 0 };
	buf_put(&plain, text->p, text->n);
	if (text->n && text_plain_bytes(&plain, "htpasswd", err))
		return MESH_E_INVALID;
	buf_put_u8(&plain, '\0');
	char *rest = (char *)plain.data, *line;
	for (unsigned number = 1; (line = strsep(&rest, "\n")); number++) {
		line += strspn(line, " \t");
		const char *fault = *line && *line != '#' ? add_user(line, users) : NULL;
		if (fault)
			return mesh_fail(err, MESH_E_INVALID, "line %u: %s", number, fault);
	}
	return users->n ? 0 : mesh_fail(err, MESH_E_INVALID, "it has no user: htpasswd -nB USER prints a line for one");
}
