/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/base64.h"

#include "base/core/mem.h"

#define COMMON "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
#define STANDARD COMMON "+/"
#define URL COMMON "-_"

static void encode(struct buf *out, const uint8_t *s, size_t n, const char *alphabet)
{
	char *to = (char *)buf_reserve(out,
	                               (n + 2) / 3 * 4 + 1); /* with room for a NUL: no copy of a secret stays behind */
	out->len += (n + 2) / 3 * 4;
	for (size_t i = 0; i < n; i += 3, to += 4) {
		uint32_t v =
			(uint32_t)s[i] << 16 | (i + 1 < n ? (uint32_t)s[i + 1] << 8 : 0) | (i + 2 < n ? s[i + 2] : 0);
		to[0] = alphabet[v >> 18];
		to[1] = alphabet[v >> 12 & 63];
		to[2] = i + 1 < n ? alphabet[v >> 6 & 63] : '=';
		to[3] = i + 2 < n ? alphabet[v & 63] : '=';
	}
}

void base64_encode(struct buf *out, const void *p, size_t n)
{
	encode(out, p, n, STANDARD);
}

char *base64_dup(const void *p, size_t n, bool url)
{
	struct buf b = { 0 };
	encode(&b, p, n, url ? URL : STANDARD);
	return buf_take_str(&b);
}

void base64_decode_lenient(const char *text, struct buf *out)
{
	uint8_t value[256], *to = buf_reserve(out, strlen(text) / 4 * 3 + 3);
	uint32_t bits = 0;
	int have = 0;
	memset(value, 64, sizeof(value));
	for (uint8_t i = 0; i < 64; i++)
		value[(uint8_t)STANDARD[i]] = value[(uint8_t)URL[i]] = i;
	for (; *text; text++) {
		uint8_t v = value[(uint8_t)*text];
		if (v == 64 && strchr(" \t\r\n", *text))
			continue;
		if (v == 64)
			break;
		bits = bits << 6 | v;
		have += 6;
		if (have >= 8) {
			have -= 8;
			*to++ = (uint8_t)(bits >> have);
		}
	}
	out->len = (size_t)(to - out->data);
}

static int decode(const char *text, bool url, struct bytes *out)
{
	size_t n = strspn(text, url ? STANDARD "-_" : STANDARD), padding = strspn(text + n, "=");
	*out = (struct bytes){ 0 };
	if (text[n + padding] || padding > 2 || n % 4 == 1 || ((n + padding) % 4 && (padding || !url)))
		return MESH_E_INVALID;
	if (!n)
		return 0;
	size_t size = (n + padding) / 4 * 3 + 3;
	struct buf b = { .data = xcalloc(1, size), .cap = size };
	base64_decode_lenient(text, &b);
	*out = (struct bytes){ b.data, b.len };
	return 0;
}

int base64_decode(const char *text, struct bytes *out)
{
	return decode(text, false, out);
}

int base64url_decode(const char *text, struct bytes *out)
{
	return decode(text, true, out);
}

char *base64url_dup(const void *p, size_t n)
{
	char *text = base64_dup(p, n, true);
	text[strcspn(text, "=")] = 0;
	return text;
}
