/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/meter/access.h"

#include <ctype.h>
#include <time.h>

#include "base/core/mem.h"
#include "base/net/ip_addr.h"

enum field { CLIENT, SECONDS, BYTES, REQUEST, FIELD_MAX };
enum text { USER, METHOD, TARGET, VERSION, REFERER, AGENT, HOST, TEXT_MAX };

#define CODE_CLIENT_LEFT 499 /* nginx and Traefik log the same code. */

/* Parts that are missing are empty. */
static void split(char *text, const char *separator, char **parts, size_t n)
{
	char *end = text + strlen(text);
	for (size_t i = 0; i < n; i++)
		parts[i] = text ? strsep(&text, separator) : end;
}

static unsigned hex_value(char digit)
{
	if (digit <= '9')
		return (unsigned)digit - '0';
	return (unsigned)tolower((unsigned char)digit) - 'a' + 10;
}

static bool needs_escape(unsigned c, const char *delimiters)
{
	bool printable = c >= ' ' && c <= '~';
	return !printable || c == '"' || c == '\\' || strchr(delimiters, (int)c);
}

/* Appends prefix and the decoded text, or "-" for an empty one. A byte that could end the field becomes \xNN. */
static void put_text(struct buf *out, const char *prefix, const char *hex, const char *delimiters)
{
	buf_puts(out, prefix);

	const char *p = hex;
	for (; isxdigit((unsigned char)p[0]) && isxdigit((unsigned char)p[1]); p += 2) {
		unsigned c = hex_value(p[0]) << 4 | hex_value(p[1]);
		if (needs_escape(c, delimiters))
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

static uint32_t logged_code(uint32_t code)
{
	switch (code) {
	case DOOR_CODE_NONE:
		return CODE_CLIENT_LEFT;
	case DOOR_CODE_PASSED:
		return 0;
	default:
		return code;
	}
}

static bool date_format(const char *unix_time, char *out, size_t size)
{
	time_t seconds = (time_t)strtoll(unix_time, NULL, 10);
	struct tm tm;
	if (!gmtime_r(&seconds, &tm))
		return false;
	return strftime(out, size, " [%d/%b/%Y:%H:%M:%S +0000] ", &tm) > 0;
}

void door_access_format(const struct door_line *l, const char *service, struct buf *out)
{
	CLEAN_FREE char *copy = xstrndup(l->more, l->more_len);
	char *field[FIELD_MAX], *text[TEXT_MAX];
	split(copy, " ", field, FIELD_MAX);
	split(field[REQUEST], ":", text, TEXT_MAX);

	struct ip_addr client;
	char address[IP_ADDR_TEXT_MAX], date[64];
	if (ip_addr_parse(field[CLIENT], &client, NULL))
		return;
	if (!date_format(field[SECONDS], date, sizeof(date)))
		return;

	buf_puts(out, ip_addr_format(&client, address));
	put_text(out, " - ", text[USER], " []"); /* Log parsers take the first bracket for the start of the date. */
	buf_puts(out, date);
	put_request(out, text);
	buf_printf(out, " %03u %llu", logged_code(l->code), strtoull(field[BYTES], NULL, 10));
	put_text(out, " \"", text[REFERER], "");
	put_text(out, "\" \"", text[AGENT], "");

	if (l->code == DOOR_CODE_PASSED && door_host_is_valid(l->name))
		buf_printf(out, "\" %s", l->name);
	else
		put_text(out, "\" ", text[HOST], " ");
	buf_printf(out, " %s %ums\n", service && *service ? service : "-", l->ms);
}
