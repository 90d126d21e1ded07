/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/utf8.h"

size_t utf8_len(const void *text, size_t n)
{
	const unsigned char *s = text;

	if (!n || s[0] < 0x80)
		return n > 0;
	unsigned char c = s[0];
	size_t len = c >= 0xc2 && c <= 0xdf ? 2 : c >= 0xe0 && c <= 0xef ? 3 : c >= 0xf0 && c <= 0xf4 ? 4 : 0;
	if (!len || len > n)
		return 0;
	for (size_t i = 1; i < len; i++)
		if ((s[i] & 0xc0) != 0x80)
			return 0;
	bool overlong = (c == 0xe0 && s[1] < 0xa0) || (c == 0xf0 && s[1] < 0x90);
	bool surrogate = c == 0xed && s[1] > 0x9f;
	bool beyond = c == 0xf4 && s[1] > 0x8f;
	return overlong || surrogate || beyond ? 0 : len;
}

size_t utf8_span(const void *text, size_t n)
{
	const unsigned char *s = text;
	size_t at = 0, len;

	while (at < n && (len = utf8_len(s + at, n - at)))
		at += len;
	return at;
}
