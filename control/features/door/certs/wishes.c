/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/certs/wishes.h"

#include "base/spec/routes/route.h"
#include "control/model/objects/service.h"

/* RFC 2606, 6761, 6762 (with appendix G), 7686 and 9476, and ICANN reserve these domains for special or private use. */
static const char *const private_domains[] = {
	"test",  "example",     "invalid",  "localhost", "example.com", "example.net", "example.org",
	"local", "localdomain", "internal", "intranet",  "private",     "corp",        "home",
	"lan",   "mail",        "arpa",     "onion",     "alt",
};

bool wishes_is_within(const char *host, const char *domain)
{
	size_t host_len = strlen(host);
	size_t domain_len = strlen(domain);
	if (host_len < domain_len)
		return false;

	const char *suffix = host + host_len - domain_len;
	return streq(suffix, domain) && (suffix == host || suffix[-1] == '.');
}

bool wishes_is_public(const char *host)
{
	for (size_t i = 0; i < ARRAY_SIZE(private_domains); i++)
		if (wishes_is_within(host, private_domains[i]))
			return false;

	const char *base = *host == '*' ? host + strlen("*.") : host;
	return strchr(base, '.') && !strchr(host, '_');
}

/* A directory other than Let's Encrypt may be a private one, which signs private names too. */
static bool may_sign(const char *directory, const char *host)
{
	if (!directory)
		return false;
	return wishes_is_public(host) || !strstr(directory, ".api.letsencrypt.org/");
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
	} else if (http->issuer == MD_ISSUER_ACME || (!w.by_label && may_sign(directory, host))) {
		w.source = MD_CERT_ACME;
	}
	return w;
}

/* Takes ownership of w.error. */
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
		__attribute__((cleanup(md_http_fini))) struct md_http http = { 0 };
		if (!md_has_names(&v->spec.labels) || md_http_parse(&v->spec.labels, &http, NULL))
			continue;

		MD_HTTP_EACH(&http, r) {
			if (!door_tls_ends_here(r->tls))
				continue;
			for (size_t i = 0; i < r->hosts.n; i++)
				add(out, r->hosts.v[i], wish_of(s, v, r, r->hosts.v[i], directory));
		}
	}
}

void wishes_fini(struct map *wishes)
{
	MAP_FOREACH(wishes, e) {
		struct wish *wish = e->value;
		free(wish->error);
		free(wish);
	}
	map_fini(wishes);
}
