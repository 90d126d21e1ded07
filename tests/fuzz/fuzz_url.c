/* SPDX-License-Identifier: GPL-2.0-or-later */
/* URLs: the parts give the text again, and nothing is read beyond its end. */
#include <assert.h>

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "base/text/url.h"

static void put_part(struct buf *out, const char *before, struct url_part part, const char *after)
{
	if (!part.p)
		return;
	buf_puts(out, before);
	buf_put(out, part.p, part.n);
	buf_puts(out, after);
}

static void check_parts(struct url url, const char *text, size_t size)
{
	CLEAN_BUF struct buf joined = { 0 };

	put_part(&joined, "", url.scheme, "://");
	put_part(&joined, "", url.login, "@");
	put_part(&joined, url.bracketed ? "[" : "", url.name, url.bracketed ? "]" : "");
	put_part(&joined, ":", url.port, "");
	put_part(&joined, "", url.path, "");
	assert(joined.len == size && !memcmp(buf_str(&joined), text, size));

	assert(url.rest.n == url.authority.n + url.path.n && url.server.p + url.server.n == url.path.p);
	assert(!memchr(url.server.p, '@', url.server.n) && !memchr(url.authority.p, '/', url.authority.n));
	assert(url_port(&url) >= -1 && url_port(&url) <= UINT16_MAX);
	assert(!url_host_is_plain(&url) || url.name.n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const char *bytes = size ? (const char *)data : "";
	check_parts(url_parse_rest(bytes, size, URL_WEB), bytes, size);
	check_parts(url_parse_rest(bytes, size, URL_ADDRESS), bytes, size);

	CLEAN_FREE char *text = xstrndup(bytes, size);
	struct url url = url_parse(text, URL_WEB);
	CLEAN_FREE char *scheme = url_part_dup(url.scheme);
	check_parts(url, text, strlen(text));
	assert(url_rest(text) == (url.scheme.p ? url.rest.p : NULL));
	assert(url_after(text, scheme) == url_rest(text));
	return 0;
}
