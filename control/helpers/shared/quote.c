/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shared/quote.h"

#include <string.h>

#include "base/text/utf8.h"

static char *put_hex(char *out, unsigned char c)
{
	*out++ = "0123456789abcdef"[c >> 4];
	*out++ = "0123456789abcdef"[c & 15];
	return out;
}

size_t quote_json(char *out, const char *p, size_t n)
{
	char *o = out;
	for (size_t i = 0; i < n; i++) {
		unsigned char c = (unsigned char)p[i];
		if (c >= 0x80) {
			size_t len = utf8_len(p + i, n - i);
			o = len ? mempcpy(o, p + i, len) : mempcpy(o, "\\ufffd", 6);
			i += len ? len - 1 : 0;
		} else if (c == '"' || c == '\\' || c == '\n' || c == '\r') {
			*o++ = '\\';
			*o++ = c == '\n' ? 'n' : c == '\r' ? 'r' : (char)c;
		} else if (c < ' ') {
			o = put_hex(mempcpy(o, "\\u00", 4), c);
		} else {
			*o++ = (char)c;
		}
	}
	return (size_t)(o - out);
}

size_t quote_invalid(char *out, const char *p, size_t n)
{
	char *o = out;
	for (size_t i = 0; i < n; i++) {
		if ((unsigned char)p[i] < 0x80)
			continue;
		size_t len = utf8_len(p + i, n - i);
		if (len)
			i += len - 1;
		else
			o = put_hex(o, (unsigned char)p[i]);
	}
	return (size_t)(o - out);
}
