/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/meter/access.h"

#include <ctype.h>
#include <time.h>

#include "base/core/mem.h"
#include "base/net/ip_addr.h"

enum field { CLIENT, SECONDS, BYTES, REQUEST, FIELD_MAX };
enum text { USER, METHOD, TARGET, VERSION, REFERER, AGENT, HOST, TEXT_MAX };

#define CODE_CLIENT_LEFT 499 /* as nginx and Traefik write it */

/* Parts that are missing are empty. */
static void split(char *text, const char *separator, char **parts, size_t n)
{
	char *end = text + strlen(text);
	for (size_t i = 0; i < n; i++)
		parts[i] = text ? strsep(&text, separator) : end;
}

static unsigned digit_value(char c)
{
	return c <= '9' ? (unsigned)c - '0' : ((unsigned)c | 0x20) - 'a' + 10;
}

/* Writes what could end a field as \xNN. also: more such characters. */
static void put_text(struct buf *out, const char *before, const char *hex, const char *also)
{
	const char *p = hex;
	buf_puts(out, before);
	for (; isxdigit((unsigned char)p[0]) && isxdigit((unsigned char)p[1]); p += 2) {
		unsigned c = digit_value(p[0]) << 4 | digit_value(p[1]);
		if (c < ' ' || c > '~' || c == '"' || c == '\\' || strchr(also, (int)c))
			buf_printf(out, "\\x%02X", c);
		else
			buf_put_u8(out, (uint8_t)c);
	}
	if (p == hex)
		buf_put_u8(out, '-');
}

static void put_request(struct buf *out, char *const *text)
{
	put_text(out, "\"", text[METHOD], " ");
	if (*text[METHOD]) {
		put_text(out, " ", text[TARGET], " ");
		put_text(out, " HTTP/", text[VERSION], " ");
	}
	buf_put_u8(out, '"');
}

void door_access_format(const struct door_line *l, const char *service, struct buf *out)
{
	CLEAN_FREE char *copy = xstrndup(l->more, l->more_len);
	char *field[FIELD_MAX], *text[TEXT_MAX], address[IP_ADDR_TEXT_MAX], date[64];
	struct ip_addr client;
	struct tm tm;
	split(copy, " ", field, FIELD_MAX);
	split(field[REQUEST], ":", text, TEXT_MAX);
	time_t seconds = (time_t)strtoll(field[SECONDS], NULL, 10);
	if (ip_addr_parse(field[CLIENT], &client, NULL) || !gmtime_r(&seconds, &tm) ||
	    !strftime(date, sizeof(date), " [%d/%b/%Y:%H:%M:%S +0000] ", &tm))
		return;
	buf_puts(out, ip_addr_format(&client, address));
	put_text(out, " - ", text[USER], " []"); /* readers take the first bracket for the date's */
	buf_puts(out, date);
	put_request(out, text);
	buf_printf(out, " %03u %llu",
	           l->code == DOOR_CODE_NONE     ? CODE_CLIENT_LEFT
	           : l->code == DOOR_CODE_PASSED ? 0
	                                         : l->code,
	           strtoull(field[BYTES], NULL, 10));
	put_text(out, " \"", text[REFERER], "");
	put_text(out, "\" \"", text[AGENT], "");
	if (l->code == DOOR_CODE_PASSED && door_host_is_valid(l->name))
		buf_printf(out, "\" %s", l->name);
	else
		put_text(out, "\" ", text[HOST], " ");
	buf_printf(out, " %s %ums\n", service && *service ? service : "-", l->ms);
}
