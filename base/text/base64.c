/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/base64.h"

#include <nettle/base64.h>

#include "base/core/mem.h"

#define STANDARD "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

static void encode(struct buf *out, const uint8_t *p, size_t n, bool url)
{
	struct base64_encode_ctx ctx;

	if (url)
		base64url_encode_init(&ctx);
	else
		base64_encode_init(&ctx);

	/* With room for a NUL the buffer need not grow later, which would leave a copy of a secret behind. */
	char *to = (char *)buf_reserve(out, BASE64_ENCODE_RAW_LENGTH(n) + 1);
	size_t written = base64_encode_update(&ctx, to, n, p);
	out->len += written + base64_encode_final(&ctx, to + written);
}

void base64_encode(struct buf *out, const void *p, size_t n)
{
	encode(out, p, n, false);
}

char *base64_dup(const void *p, size_t n, bool url)
{
	struct buf b = { 0 };
	encode(&b, p, n, url);
	return buf_take_str(&b);
}

static char to_standard(char c)
{
	if (c == '-')
		return '+';
	return c == '_' ? '/' : c;
}

void base64_decode_lenient(const char *text, struct buf *out)
{
	/* Nettle would read on after padding, and would take \v and \f for white space. */
	size_t n = strcspn(text, "=\v\f");
	struct base64_decode_ctx ctx;

	base64_decode_init(&ctx);
	(void)buf_reserve(out, n / 4 * 3 + 3);
	for (size_t i = 0; i < n; i++) {
		int written = base64_decode_single(&ctx, out->data + out->len, to_standard(text[i]));
		if (written < 0)
			return;
		out->len += (size_t)written;
	}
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
