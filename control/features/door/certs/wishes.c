/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/certs/wishes.h"

#include "base/spec/routes/route.h"
#include "control/model/objects/service.h"

/* RFC 2606, 6761, 6762 (with appendix G), 7686 and 9476, and ICANN's names for private use. */
static const char *const private_domains[] = {
	"test",  "example",     "invalid",  "localhost", "example.com", "example.net", "example.org",
	"local", "localdomain", "internal", "intranet",  "private",     "corp",        "home",
	"lan",   "mail",        "arpa",     "onion",     "alt",
};

bool wishes_is_within(const char *host, const char *domain)
{
	size_t n = strlen(host), k = strlen(domain);
	return n >= k && streq(host + n - k, domain) && (n == k || host[n - k - 1] == '.');
}

bool wishes_is_public(const char *host)
{
	for (size_t i = 0; i < ARRAY_SIZE(private_domains); i++)
		if (wishes_is_within(host, private_domains[i]))
			return false;
	return strchr(*host == '*' ? host + 2 : host, '.') && !strchr(host, '_');
}

/* Any other directory may be a private one, which signs private names too. */
static bool is_lets_encrypt(const char *directory)
{
	return strstr(directory, ".api.letsencrypt.org/");
}

static struct wish wish_of(const struct store *s, const struct md_service *v, const struct md_http *http,
                           const char *host, const char *directory)
{
	struct wish w = { .source = MD_CERT_CLUSTER, .by_label = http->secrets.n || http->issuer != MD_ISSUER_AUTO };
	struct mesh_err err;
	if (http->secrets.n) {
		w.source = MD_CERT_SECRET;
		if (own_find(s, &v->spec.labels, &http->secrets, &w.own, &err))
			w.error = xstrdup(err.msg);
	} else if (http->issuer == MD_ISSUER_ACME ||
	           (!w.by_label && directory && (wishes_is_public(host) || !is_lets_encrypt(directory)))) {
		w.source = MD_CERT_ACME;
	}
	return w;
}

/* Takes w. */
static void add(struct map *all, const char *host, struct wish w)
{
	struct wish *have = map_get(all, host);
	if (!have) {
		map_put(all, host, xmemdup(&w, sizeof(w)));
	} else if (w.by_label && !have->by_label) {
		*have = w;
	} else {
		free(w.error);
	}
}

void wishes_gather(const struct store *s, const char *directory, struct map *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v) {
		struct md_http http;
		if (!md_has_names(&v->spec.labels))
			continue;
		bool valid = !md_http_parse(&v->spec.labels, &http, NULL);
		MD_HTTP_EACH(&http, r)
			for (size_t i = 0; valid && door_tls_ends_here(r->tls) && i < r->hosts.n; i++)
				add(out, r->hosts.v[i], wish_of(s, v, r, r->hosts.v[i], directory));
		md_http_fini(&http);
	}
}

void wishes_fini(struct map *wishes)
{
	MAP_FOREACH(wishes, e) {
		free(((struct wish *)e->value)->error);
		free(e->value);
	}
	map_fini(wishes);
}
