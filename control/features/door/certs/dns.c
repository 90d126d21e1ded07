/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/certs/dns.h"

#include "base/spec/routes/route.h"
#include "control/features/door/certs/wishes.h"

#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define PROVIDER_MAX 64
#define VARIABLES_MAX 65536
#define WAIT_DEFAULT_S 120
#define WAIT_MAX_S 3600

int dns01_variables(const struct store *s, const struct md_acme_settings *settings, struct credentials *out,
                    struct mesh_err *err)
{
	const char *name = settings->dns_secret;
	if (!name)
		return 0;

	const struct md_secret *secret = store_by_name(s, STORE_SECRET, name);
	if (!secret || md_secret_managed(secret))
		return mesh_fail(err, MESH_E_INVALID, "secret %.80s not found: create it from lines NAME=VALUE", name);

	const struct bytes *text = &secret->spec.data;
	if (!text->n || text->n > VARIABLES_MAX)
		return mesh_fail(err, MESH_E_INVALID, "secret %s: it must be a text of 1 to %d bytes", name,
		                 VARIABLES_MAX);

	int rc = credentials_parse(text->p, text->n, CREDENTIALS_LITERAL, out, err);
	return rc ? mesh_wrap(err, rc, "secret %s", name) : 0;
}

int dns01_check(const struct store *s, const struct md_acme_settings *settings, struct mesh_err *err)
{
	const char *provider = settings->dns_provider;
	CLEAN_CREDENTIALS struct credentials variables = { 0 };

	if (provider && (strlen(provider) > PROVIDER_MAX || provider[strspn(provider, WORD)]))
		return mesh_fail(err, MESH_E_INVALID, "'%.80s' is no name of a DNS provider, such as cf or aws",
		                 provider);
	if (settings->dns_wait_s > WAIT_MAX_S)
		return mesh_fail(err, MESH_E_INVALID, "the wait for DNS must be an hour at most");

	for (size_t i = 0; i < settings->dns_domains.n; i++) {
		const char *domain = settings->dns_domains.v[i];
		if (*domain == '*' || !door_host_is_valid(domain))
			return mesh_fail(err, MESH_E_INVALID,
			                 "'%.100s' is no domain in lower case, such as example.com", domain);
	}

	return dns01_variables(s, settings, &variables, err);
}

bool dns01_proves(const struct md_acme_settings *settings, const char *host)
{
	for (size_t i = 0; i < settings->dns_domains.n; i++)
		if (wishes_is_within(host, settings->dns_domains.v[i]))
			return true;
	return *host == '*' || (settings->dns_provider && !settings->dns_domains.n);
}

/* Only a provider has a default, because a DNS program waits by itself. */
unsigned dns01_wait_s(const struct md_acme_settings *settings)
{
	if (settings->dns_wait_s)
		return settings->dns_wait_s;
	return settings->dns_provider ? WAIT_DEFAULT_S : 0;
}
