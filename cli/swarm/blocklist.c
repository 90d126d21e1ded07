/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/swarm/blocklist.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>

#include "base/core/mem.h"

#define BOM "\xef\xbb\xbf"
#define BLANKS " \t"
#define DIGITS "0123456789"
#define LINE_BYTES_MAX 65536
#define V4_BITS 96      /* of the prefix of ::ffff:a.b.c.d */
#define DAT_ALLOWED 128 /* from this level on, ipfilter.dat allows a range */
#define OTHER_FORM 1    /* returned by the reader of a form that the line does not have */

/* ---- words: each take_* moves *at behind what it has read and the blanks that follow ---- */

static void advance(const char **at, size_t n)
{
	*at += n;
	*at += strspn(*at, BLANKS);
}

static bool take_char(const char **at, char c)
{
	if (**at != c)
		return false;
	advance(at, 1);
	return true;
}

static bool take_number(const char **at, unsigned *out)
{
	size_t n = strspn(*at, DIGITS);

	if (!n || n > 9)
		return false;
	*out = (unsigned)strtoul(*at, NULL, 10);
	advance(at, n);
	return true;
}

/* Some lists write three decimal digits for every byte. Other leading zeroes may mean octal, and stay an error. */
static void remove_padding(char word[IP_ADDR_TEXT_MAX])
{
	unsigned b[4];
	int n = 0;

	if (sscanf(word, "%3u.%3u.%3u.%3u%n", b, b + 1, b + 2, b + 3, &n) == 4 && n == 15 && !word[n])
		snprintf(word, IP_ADDR_TEXT_MAX, "%u.%u.%u.%u", b[0], b[1], b[2], b[3]);
}

static bool take_address(const char **at, struct ip_addr *out)
{
	char word[IP_ADDR_TEXT_MAX] = "";
	size_t n = strspn(*at, DIGITS "abcdefABCDEF.:");

	if (n >= sizeof(word))
		return false;
	memcpy(word, *at, n);
	remove_padding(word);
	if (ip_addr_parse(word, out, NULL))
		return false;
	advance(at, n);
	return true;
}

/* "24" or "255.255.255.0". */
static bool take_prefix(const char **at, bool v4, unsigned *bits)
{
	struct ip_addr mask;

	if (!v4 || !take_address(at, &mask))
		return take_number(at, bits);
	uint32_t hosts = ~((uint32_t)mask.b[12] << 24 | mask.b[13] << 16 | mask.b[14] << 8 | mask.b[15]);
	*bits = 32 - (unsigned)__builtin_popcount(hosts);
	return ip_addr_is_v4(&mask) && !(hosts & (hosts + 1));
}

static bool is_comment(const char *at)
{
	return !*at || *at == '#' || *at == ';';
}

/* A semicolon before an address separates two entries, and begins no comment. */
static bool is_end(const char *at)
{
	struct ip_addr next;

	return is_comment(at) && !(take_char(&at, ';') && take_address(&at, &next));
}

/* ---- ranges ---- */

static struct ip_addr last_of(struct ip_addr ip, unsigned bits)
{
	for (unsigned i = bits; i < 128; i++)
		ip.b[i / 8] |= (uint8_t)(0x80u >> i % 8);
	return ip;
}

static struct ip_addr next_of(struct ip_addr ip)
{
	for (size_t i = sizeof(ip.b); i-- > 0 && !++ip.b[i];)
		;
	return ip;
}

/* The shortest prefix that begins at first and does not end behind last. */
static unsigned widest(const struct ip_addr *first, const struct ip_addr *last)
{
	struct ip_addr end = *first;

	for (unsigned bits = 128; bits; bits--) {
		unsigned byte = (bits - 1) / 8, bit = 0x80u >> (bits - 1) % 8;
		end.b[byte] |= (uint8_t)bit;
		if (first->b[byte] & bit || memcmp(&end, last, sizeof(end)) > 0)
			return bits;
	}
	return 0;
}

/* Applies the daemon's own checks. */
static int add_text(const char *text, struct ban_list *out, struct mesh_err *err)
{
	struct ban b;
	int rc = ban_parse(text, &b, err);

	if (rc)
		return rc;
	if (out->len >= BLOCKLIST_MAX)
		return mesh_fail(err, MESH_E_EXHAUSTED, "the list is too long: a cluster holds %u bans", BANS_MAX);
	vec_push(out, b);
	return 0;
}

static int add_range(struct ip_addr first, const struct ip_addr *last, struct ban_list *out, struct mesh_err *err)
{
	char text[BAN_TEXT_MAX];
	bool v4 = ip_addr_is_v4(&first);

	if (memcmp(&first, last, sizeof(first)) > 0)
		return mesh_fail(err, MESH_E_INVALID, "the range ends before it begins");
	for (;;) {
		struct ban b = { first, widest(&first, last) };
		struct ip_addr end = last_of(first, b.bits);
		if (ip_addr_is_v4(&first) != v4)
			return mesh_fail(err, MESH_E_INVALID, "the range has addresses of both IPv4 and IPv6");
		int rc = add_text(ban_format(&b, text), out, err);
		if (rc || memcmp(&end, last, sizeof(end)) == 0)
			return rc;
		first = next_of(end);
	}
}

/* ---- forms ---- */

/* "ADDRESS[/PREFIX] [COUNT]" */
static int read_prefix(const char *at, struct ban_list *out, struct mesh_err *err)
{
	char text[BAN_TEXT_MAX];
	unsigned before = at[strspn(at, DIGITS)] == '.' ? V4_BITS : 0, bits = 128 - before, count;
	struct ban b;

	if (!take_address(&at, &b.net) || (take_char(&at, '/') && !take_prefix(&at, before != 0, &bits)))
		return OTHER_FORM;
	(void)take_number(&at, &count); /* it is optional */
	b.bits = before + bits;
	if (!is_end(at) || b.bits > 128 || (ip_addr_is_v4(&b.net) && b.bits < V4_BITS))
		return OTHER_FORM;
	return add_text(ban_format(&b, text), out, err);
}

/* "FIRST-LAST", and "FIRST - LAST , LEVEL , NAME" of ipfilter.dat, which may have a comma for the dash. */
static int read_range(const char *at, struct ban_list *out, struct mesh_err *err)
{
	struct ip_addr first, last;
	unsigned level = 0;

	if (!take_address(&at, &first))
		return OTHER_FORM;
	bool dash = take_char(&at, '-');
	if (!(dash || take_char(&at, ',')) || !take_address(&at, &last))
		return OTHER_FORM;
	if (dash && is_end(at))
		return add_range(first, &last, out, err);
	if (!take_char(&at, ',') || !take_number(&at, &level) || *at != ',')
		return OTHER_FORM;
	return level < DAT_ALLOWED ? add_range(first, &last, out, err) : 0;
}

/* "FIRST LAST PREFIX" of DShield. Further columns describe the network. */
static int read_netblock(const char *at, struct ban_list *out, struct mesh_err *err)
{
	struct ip_addr first, last;
	unsigned bits = 0;

	if (starts_with(at, "Start\tEnd\t"))
		return 0;
	if (!take_address(&at, &first) || !take_address(&at, &last) || !take_prefix(&at, true, &bits))
		return OTHER_FORM;
	struct ip_addr end = last_of(first, V4_BITS + bits);
	if (widest(&first, &last) != V4_BITS + bits || memcmp(&end, &last, sizeof(end)) != 0)
		return OTHER_FORM;
	return add_range(first, &last, out, err);
}

/* "NAME:FIRST-LAST" of PeerGuardian. */
static int read_named(const char *at, struct ban_list *out, struct mesh_err *err)
{
	const char *colon = strrchr(at, ':');

	return colon ? read_range(colon + 1, out, err) : OTHER_FORM;
}

/* Spamhaus has one object on each line. The last one describes the list. */
static int read_object(const char *at, struct ban_list *out, struct mesh_err *err)
{
	json_auto_t *o = json_loads(at, JSON_REJECT_DUPLICATES, NULL);
	const char *cidr = json_string_value(json_object_get(o, "cidr"));

	if (cidr)
		return read_prefix(cidr, out, err);
	return streq(json_string_value(json_object_get(o, "type")), "metadata") ? 0 : OTHER_FORM;
}

static int read_line(const char *text, size_t n, struct ban_list *out, struct mesh_err *err)
{
	static int (*const forms[])(const char *, struct ban_list *, struct mesh_err *) = { read_prefix, read_range,
		                                                                            read_netblock, read_named,
		                                                                            read_object };

	if (n > LINE_BYTES_MAX || memchr(text, '\0', n))
		return mesh_fail(err, MESH_E_INVALID, "this is no text in UTF-8 with an address on each line");
	CLEAN_FREE char *line = xstrndup(text, n);
	const char *at = line;
	advance(&at, starts_with(at, BOM) ? strlen(BOM) : 0); /* lists that were joined have several */
	if (is_comment(at))
		return 0;
	for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
		int rc = forms[i](at, out, err);
		if (rc != OTHER_FORM)
			return rc;
	}
	for (char *c = line; *c; c++)
		*c = isprint((unsigned char)*c) || *c == '\t' ? *c : '?';
	return mesh_fail(err, MESH_E_INVALID,
	                 "\"%.80s\" is no address or range, as 192.0.2.7, 2001:db8::/64 or 192.0.2.7-192.0.2.9; a "
	                 "comment begins with #",
	                 at);
}

int blocklist_parse(const char *text, size_t n, struct ban_list *out, struct mesh_err *err)
{
	for (size_t at = 0, number = 1; at < n; number++) {
		size_t end = at;
		while (end < n && text[end] != '\n' && text[end] != '\r')
			end++;
		int rc = read_line(text + at, end - at, out, err);
		if (rc)
			return mesh_wrap(err, rc, "line %zu", number);
		at = end + (end + 1 < n && text[end] == '\r' && text[end + 1] == '\n' ? 2 : 1);
	}
	return 0;
}
