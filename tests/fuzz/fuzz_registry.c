/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Fuzzes what mesh-registry reads from registries and token servers, beside images' documents (fuzz_image.c). */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/core/mem.h"
#include "control/distribution/manifest.h"
#include "control/distribution/challenge.h"
#include "control/distribution/proxy.h"
#include "control/helpers/registry/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

/* Such text becomes part of a URL: it must fit and have visible characters only. */
static void check(const char *s, size_t size)
{
	if (strnlen(s, size) == size)
		abort();
	for (; *s; s++)
		if (*s < ' ' || *s > '~')
			abort();
}

/* The monitor puts the digest of a request into paths. */
static void check_request(const uint8_t *data, size_t n)
{
	struct request r = { 0 };
	memcpy(&r, data, n < sizeof(r) ? n : sizeof(r));
	if (request_is_valid(&r) && r.kind <= REQUEST_FORGET && (strlen(r.hex) != 64 || strpbrk(r.hex, "/.*?[")))
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	const char *text = (const char *)data;
	struct challenge c = { 0 };
	struct credentials login = { 0 };
	struct mesh_err err = { 0 };
	bool index;
	if (n)
		check_request(data, n);
	challenge_read(text, n, &c);
	check(c.realm, sizeof(c.realm));
	check(c.service, sizeof(c.service));
	enum challenge_scheme best = c.scheme;
	challenge_read(text, n / 2, &c);
	if (c.scheme < best)
		abort();
	CLEAN_FREE char *token = challenge_token(text, n);
	if (token)
		check(token, strlen(token) + 1);
	CLEAN_FREE char *said = challenge_complaint(text, n);
	if (said && strpbrk(said, "\r\n"))
		abort();
	CLEAN_FREE char *host = xstrndup(text, n); /* a redirect names it */
	(void)proxy_bypassed("*.example.com,10.0.0.0/8,[fd00::1]:443", host ? host : "", "443");
	(void)proxy_bypassed(host, "example.com", "443");
	if (!credentials_read(text, n, &login, &err) && login.user && !login.password)
		abort();
	credentials_wipe(&login);
	if (image_document_read(text, n, &index, &err) && !*err.msg)
		abort();
	return 0;
}
