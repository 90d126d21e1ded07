/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:     splits "[SCHEME://][LOGIN@]HOST[:PORT][PATH]" into its parts. Pure.
 * Errors:   none. Every text has one split, and the caller decides which parts and characters it accepts.
 * Lifetime: the parts point into the text. Nothing is copied or decoded, and a scheme in capitals is another scheme.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define URL_NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
#define URL_IPV6_CHARS "0123456789abcdefABCDEF:."

/* p is NULL if the URL lacks the part. "host:" has an empty port, and "host" has none. */
struct url_part {
	const char *p;
	size_t n;
};

/* Only scheme, login and port can be missing. rest and path reach to the end of the text. */
struct url {
	struct url_part scheme;    /* all before the first "://" */
	struct url_part rest;      /* all after it, or the whole text without a scheme */
	struct url_part authority; /* "[LOGIN@]HOST[:PORT]" */
	struct url_part login;     /* up to the last @ of the authority */
	struct url_part server;    /* "HOST[:PORT]" */
	struct url_part host;      /* with the brackets of an IPv6 address */
	struct url_part name;      /* the host without them */
	struct url_part port;      /* after the last colon that no ] follows */
	struct url_part path;      /* with the query and the fragment */
	bool bracketed;
};

enum url_form {
	URL_WEB,     /* The authority ends at the first /, ? or #. */
	URL_ADDRESS, /* It ends only at a /, as in the address of a daemon, a registry or a git server. */
};

struct url url_parse(const char *text, enum url_form form);
/* Splits the n bytes that follow the scheme of a URL within a longer text. They need no NUL after them. */
struct url url_parse_rest(const char *rest, size_t n, enum url_form form);

/* Returns what follows the first "://", or NULL. */
const char *url_rest(const char *text);
/* Returns what follows "SCHEME://" if text begins with that, or else NULL. text may be NULL. */
const char *url_after(const char *text, const char *scheme);
/* Is the scheme http or https? */
bool url_is_http(const char *text);

/* Returns "" for a missing part. The caller frees. */
char *url_part_dup(struct url_part part);
/* Has the part at least one character, and only these? */
bool url_part_is_of(struct url_part part, const char *chars);
/* Has the host only the characters of a name, or in brackets those of an IPv6 address? */
bool url_host_is_plain(const struct url *url);
/* Returns the port, which may be 0. Returns -1 if it is missing, or no decimal number up to 65535. */
int url_port(const struct url *url);
