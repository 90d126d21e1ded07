/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/distribution/ref.h"

#include <ctype.h>
#include <stdio.h>

#include "base/net/ip_addr.h"
#include "base/core/mem.h"

#define HUB "docker.io"

static bool path_ok(const char *s, size_t n)
{
	/*
	 * Components of [a-z0-9], which may have single '.', '_', '__' or any number of '-' inside, separated by '/'.
	 */
	bool need_alnum = true;
	for (size_t i = 0; i < n; i++) {
		char c = s[i];
		if (islower((unsigned char)c) || isdigit((unsigned char)c)) {
			need_alnum = false;
			continue;
		}
		if (need_alnum && c != '-' && c != '_')
			return false;
		if (!strchr("._-/", c) || (c == '.' && need_alnum))
			return false;
		if (i == 0 || s[i - 1] == '/')
			return false;
		need_alnum = true;
	}
	return n > 0 && !need_alnum;
}

static bool tag_ok(const char *s)
{
	size_t n = strlen(s);
	if (!n || n > 128 || !(isalnum((unsigned char)s[0]) || s[0] == '_'))
		return false;
	return strspn(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") == n;
}

static bool digest_ok(const char *s)
{
	if (!starts_with(s, "sha256:"))
		return false;
	return strlen(s + 7) == 64 && strspn(s + 7, "0123456789abcdef") == 64;
}

static bool domain_ok(const char *s, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (!isalnum((unsigned char)s[i]) && !strchr(".-:[]_", s[i]))
			return false;
	return n > 0 && (isalnum((unsigned char)s[0]) || s[0] == '[');
}

int image_ref_normalize(const char *ref, char out[512], struct mesh_err *err)
{
	char copy[512], *tag = NULL, *digest;
	if (!ref || !*ref || strlen(ref) >= 400)
		return mesh_fail_as(err, CAUSE_NO_IMAGE, MESH_E_INVALID, "invalid reference format: '%.60s'",
		                    ref ? ref : "");
	snprintf(copy, sizeof(copy), "%s", ref);
	digest = strchr(copy, '@');
	if (digest)
		*digest++ = '\0';
	char *last_slash = strrchr(copy, '/'), *colon = strrchr(copy, ':');
	if (colon && (!last_slash || colon > last_slash)) {
		*colon = '\0';
		tag = colon + 1;
	}
	/* The first component is a host if it has a '.', ':' or upper-case letter, or is "localhost". */
	char *slash = strchr(copy, '/');
	const char *domain = HUB, *path = copy;
	size_t first = slash ? (size_t)(slash - copy) : 0;
	bool upper = false;
	for (size_t i = 0; i < first; i++)
		upper |= isupper((unsigned char)copy[i]) != 0;
	if (slash &&
	    (memchr(copy, '.', first) || memchr(copy, ':', first) || starts_with(copy, "localhost/") || upper)) {
		*slash = '\0';
		domain = copy;
		path = slash + 1;
	}
	if (streq(domain, "index.docker.io"))
		domain = HUB;
	if (!domain_ok(domain, strlen(domain)) || (tag && !tag_ok(tag)) || (digest && !digest_ok(digest)))
		return mesh_fail_as(err, CAUSE_NO_IMAGE, MESH_E_INVALID, "invalid reference format: '%s'", ref);
	for (const char *p = path; *p; p++)
		if (isupper((unsigned char)*p))
			return mesh_fail(err, MESH_E_INVALID,
			                 "invalid reference format: repository name (%s) must be lowercase", path);
	if (!path_ok(path, strlen(path)))
		return mesh_fail_as(err, CAUSE_NO_IMAGE, MESH_E_INVALID, "invalid reference format: '%s'", ref);
	const char *library = streq(domain, HUB) && !strchr(path, '/') ? "library/" : "";
	int n = snprintf(out, 512, "%s/%s%s", domain, library, path);
	if (tag || !digest)
		n += snprintf(out + n, 512 - (size_t)n, ":%s", tag ? tag : "latest");
	if (digest)
		snprintf(out + n, 512 - (size_t)n, "@%s", digest);
	return 0;
}

void image_ref_familiar(const char *normalized, char out[512])
{
	static const char hub[] = HUB "/", library[] = HUB "/library/";
	if (strncmp(normalized, library, sizeof(library) - 1) == 0)
		normalized += sizeof(library) - 1;
	else if (strncmp(normalized, hub, sizeof(hub) - 1) == 0)
		normalized += sizeof(hub) - 1;
	snprintf(out, 512, "%s", normalized);
}

static bool is_architecture(const char *word)
{
	static const char *const known[] = { "386",    "amd64",    "arm",     "arm64",   "loong64",
		                             "mips64", "mips64le", "ppc64le", "riscv64", "s390x" };
	for (size_t i = 0; i < ARRAY_SIZE(known); i++)
		if (streq(word, known[i]))
			return true;
	return false;
}

static void platform_normalize(char parts[3][32])
{
	static const struct {
		const char *word, *architecture, *variant;
	} spellings[] = { { "x86_64", "amd64" }, { "x86-64", "amd64" },    { "aarch64", "arm64" },
		          { "i386", "386", "" }, { "armhf", "arm", "v7" }, { "armel", "arm", "v6" } };
	for (size_t i = 0; i < 3; i++)
		for (char *p = parts[i]; *p; p++)
			*p = (char)tolower((unsigned char)*p);
	for (size_t i = 0; i < ARRAY_SIZE(spellings); i++) {
		if (!streq(parts[1], spellings[i].word))
			continue;
		strcpy(parts[1], spellings[i].architecture);
		if (spellings[i].variant)
			strcpy(parts[2], spellings[i].variant);
	}
	if (isdigit((unsigned char)parts[2][0]) && strlen(parts[2]) < 4) { /* "7" is "v7" */
		memmove(parts[2] + 1, parts[2], 4);
		parts[2][0] = 'v';
	}
}

/* "v8.2" gives 82. No variant gives the level that the architecture has by default. 0: the variant has no number. */
static int level_of(const char *architecture, const char *variant)
{
	const unsigned char *v = (const unsigned char *)variant;
	if (!*v)
		return streq(architecture, "arm64") ? 80 : streq(architecture, "arm") ? 70 : 10;
	if (v[0] != 'v' || !isdigit(v[1]) || (v[2] && (v[2] != '.' || !isdigit(v[3]) || v[4])))
		return 0;
	return (v[1] - '0') * 10 + (v[2] ? v[3] - '0' : 0);
}

int image_platform_rank(const char want[3][32], const char *os, const char *architecture, const char *variant)
{
	enum { UNNAMED = 200, LATER = 300 }; /* levels are below 100, and the 32-bit forms rank between */
	const char *const given[] = { os, architecture, variant };
	char has[3][32];
	for (size_t i = 0; i < 3; i++)
		snprintf(has[i], sizeof(has[i]), "%s", given[i] ? given[i] : "");
	platform_normalize(has);
	if (streq(has[0], "unknown") || (*want[0] && *has[0] && !streq(has[0], want[0])))
		return -1; /* "unknown" is an attestation of buildx, not an image */
	if (!*want[1] || !*has[1])
		return *want[1] ? UNNAMED : 0;
	int wanted = level_of(want[1], want[2]), level = level_of(has[1], has[2]);
	if (!streq(has[1], want[1])) {
		bool narrower = (streq(want[1], "amd64") && streq(has[1], "386")) ||
		                (streq(want[1], "arm64") && streq(has[1], "arm"));
		return narrower ? UNNAMED - 1 - level : -1;
	}
	if (streq(has[2], want[2]))
		return 0;
	/* arm64/v9.0 has all of v8.5, but not what later versions of 8 added. */
	bool lacks = wanted >= 90 && level < 90 && level > wanted - 5;
	if (level && level <= wanted && !lacks)
		return wanted - level;
	return *want[2] ? -1 : LATER + level;
}

int image_platform_parse(const char *text, char parts[3][32], struct mesh_err *err)
{
	static const char good[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
	size_t n = 0;
	const char *p = text;
	memset(parts, 0, 3 * sizeof(parts[0]));
	for (; n < 3; n++) {
		size_t len = strspn(p, good);
		if (!len || len >= sizeof(parts[0]))
			break;
		memcpy(parts[n], p, len);
		p += len;
		if (!*p)
			break;
		p += *p == '/';
	}
	if (n == 3 || *p || !parts[n][0])
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid platform \"%.60s\": expected OS/ARCHITECTURE[/VARIANT], as linux/arm64",
		                 text);
	bool one_word = n == 0 && strcasecmp(parts[0], "linux") != 0;
	if (one_word) {
		memcpy(parts[1], parts[0], sizeof(parts[0]));
		strcpy(parts[0], "linux");
	}
	platform_normalize(parts);
	if (one_word && !is_architecture(parts[1]))
		return mesh_fail(err, MESH_E_INVALID, "\"%.60s\": unknown operating system or architecture", text);
	return 0;
}

bool image_ref_on_loopback(const char *normalized)
{
	CLEAN_FREE char *host = xstrndup(normalized, strcspn(normalized, ":/"));
	return streq(host, "localhost") || ip_text_is_loopback(host);
}
