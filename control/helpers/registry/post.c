/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/registry/post.h"

#include "base/core/mem.h"
#include "control/helpers/registry/transport.h"

#define TIMEOUT_S 15L

static size_t discard(char *, size_t size, size_t n, void *)
{
	return size * n;
}

/* ntfy would show the JSON itself. Its templates pick a title and the text without Markdown. Other receivers ignore them. */
static struct curl_slist *headers_of_json(const char *own)
{
	struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
	headers = curl_slist_append(headers, "X-Template: yes");
	headers = curl_slist_append(headers, "X-Title: {{if .Title}}{{.Title}}{{end}}");
	headers = curl_slist_append(
		headers, "X-Message: {{if .Details}}{{.Details}}{{else if .Plain}}{{.Plain}}{{else}}{{.text}}{{end}}");

	CLEAN_FREE char *lines = xstrdup(own);
	for (char *rest = lines; rest;) {
		const char *line = strsep(&rest, "\t");
		if (*line)
			headers = curl_slist_append(headers, line);
	}
	return headers;
}

static CURLcode post(CURL *h, const char *url, const char *header, const char *body)
{
	struct curl_slist *headers = *body ? headers_of_json(header) : NULL;
	struct trust trust;
	trust_init(&trust, "");
	transport_confine();
	trust_apply(&trust, h);
	(void)proxy_apply(h, url);
	curl_easy_setopt(h, CURLOPT_URL, url);
	curl_easy_setopt(h, CURLOPT_PROTOCOLS_STR, "http,https");
	curl_easy_setopt(h, CURLOPT_USERAGENT, "meshd");
	curl_easy_setopt(h, CURLOPT_HTTPHEADER, headers);
	if (*body)
		curl_easy_setopt(h, CURLOPT_POSTFIELDS, body);
	curl_easy_setopt(h, CURLOPT_TIMEOUT, TIMEOUT_S);
	curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, discard);
	CURLcode code = curl_easy_perform(h);
	curl_slist_free_all(headers);
	trust_fini(&trust);
	return code;
}

int post_main(void)
{
	CLEAN_FREE char *input = NULL;
	long status = 0;
	curl_off_t wait_s = 0;
	char *body = getdelim(&input, &(size_t){ 0 }, '\0', stdin) > 0 ? input : NULL;
	const char *url = strsep(&body, "\n"), *header = strsep(&body, "\n");
	CURL *h = curl_easy_init();
	CURLcode code = h && body ? post(h, url, header, body) : CURLE_FAILED_INIT;
	curl_easy_getinfo(h, CURLINFO_RESPONSE_CODE, &status);
	curl_easy_getinfo(h, CURLINFO_RETRY_AFTER, &wait_s);
	curl_easy_cleanup(h);
	printf("%ld %lld\n", status, (long long)wait_s);
	if (status / 100 == 2)
		return 0;
	if (status)
		fprintf(stderr, "the webhook answered with status %ld\n", status);
	else
		fprintf(stderr, "the webhook was not reached: %s%s\n", curl_easy_strerror(code), transport_hint(code));
	return 1;
}
