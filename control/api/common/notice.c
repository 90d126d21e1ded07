/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/common/notice.h"

#include <ctype.h>

#include "base/text/url.h"
#include "control/api/common/push.h"
#include "control/manager/store/secret_text.h"

/* Is the URL's part before its path "[LOGIN@]HOST[:PORT]"? A password with a slash ends that part early. */
static bool has_host(const char *text)
{
	struct url url = url_parse(text, URL_WEB);
	CLEAN_FREE char *host = url_part_dup(url.host);

	if (url.login.p && memchr(url.login.p, '@', url.login.n))
		return false;
	if (!*host || strchr(strchr(host, ']') ?: host, ':'))
		return false;
	return !url.port.n || url_port(&url) > 0;
}

int notice_check(const struct store *s, const struct md_notify *n, struct mesh_err *err)
{
	const char *url = n->url ?: "";
	bool valid = url_is_http(url) && strlen(url) <= 4096;
	for (const char *p = url; *p; p++)
		valid = valid && *p != ' ' && !iscntrl((unsigned char)*p);
	int rc = secret_text_check(s, n->secret, err);
	if (rc)
		return rc;
	if (!valid)
		return mesh_fail(
			err, MESH_E_INVALID,
			"a webhook's URL begins with https:// or http://, has no spaces, and at most 4096 bytes");
	if (!has_host(url))
		return mesh_fail(err, MESH_E_INVALID,
		                 "a webhook's URL has no valid host and port. In a password, write / as %%2F, @ as "
		                 "%%40, ? as %%3F and # as %%23");
	return 0;
}

void notice_post(const struct store *s, const struct md_notify *n, const char *json, const struct post *about,
                 struct posts *out)
{
	struct post *p = LIST_ADD(out);
	sch_copy(&post_schema, p, about);
	p->url = xstrdup(n->url);
	p->body = xstrdup(json);
	p->attempts = n->attempts;

	struct mesh_err err = { 0 };
	char *secret;
	if (secret_text(s, n->secret, &secret, &err))
		p->refusal = xstrdup(err.msg);
	CLEAN_FREE char *signature = secret ? push_signature(secret, json, strlen(json)) : NULL;
	if (signature) {
		free(p->header);
		p->header = xasprintf("X-Hub-Signature-256: %s\t%s", signature, about->header ?: "");
	}
	free_secret(secret);
}

void notice_attempted(struct md_notify *n, const char *error, bool last)
{
	str_set(&n->error, error);
	n->attempts = last ? 0 : n->attempts + 1;
}

char *notice_origin(const char *url)
{
	struct url parts = url_parse(url, URL_WEB);
	return xasprintf("%.*s%.*s", (int)(parts.rest.p - url), url, (int)parts.server.n, parts.server.p);
}
