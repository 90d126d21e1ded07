/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/certs/dns.h"

#include "base/spec/routes/route.h"
#include "control/features/door/certs/wishes.h"

#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define BLANK " \t\r"
#define PROVIDER_MAX 64
#define VARIABLES_MAX 65536
#define WAIT_DEFAULT_S 120
#define WAIT_MAX_S 3600

static bool put_variable(const char *line, struct buf *out)
{
	line += strspn(line, BLANK);
	if (!*line || *line == '#')
		return true;
	if (starts_with(line, "export "))
		line += strlen("export ");
	size_t name = strspn(line, WORD);
	if (!name || line[name] != '=')
		return false;
	const char *value = line + name + 1;
	size_t n = strlen(value);
	while (n && strchr(BLANK, value[n - 1]))
		n--;
	bool quoted = n >= 2 && strchr("'\"", *value) && value[n - 1] == *value;
	buf_put(out, line, name + 1);
	buf_put(out, quoted ? value + 1 : value, quoted ? n - 2 : n);
	buf_put_u8(out, '\n');
	return true;
}

int dns01_variables_parse(const struct bytes *text, struct buf *out, struct mesh_err *err)
{
	if (!text->n || text->n > VARIABLES_MAX || memchr(text->p, 0, text->n))
		return mesh_fail(err, MESH_E_INVALID, "it must be a text of 1 to %d bytes", VARIABLES_MAX);
	CLEAN_FREE char *copy = xstrndup((const char *)text->p, text->n);
	char *rest = copy;
	int rc = 0;
	buf_reserve(out, text->n + 2); /* no copy stays behind when the buffer grows */
	for (unsigned number = 1; rest && !rc; number++)
		if (!put_variable(strsep(&rest, "\n"), out))
			rc = mesh_fail(err, MESH_E_INVALID, "line %u must be NAME=VALUE, such as CF_Token=...", number);
	explicit_bzero(copy, text->n);
	return rc;
}

int dns01_variables(const struct store *s, const struct md_acme_settings *settings, struct buf *out,
                    struct mesh_err *err)
{
	const char *name = settings->dns_secret;
	if (!name)
		return 0;
	const struct md_secret *secret = store_by_name(s, STORE_SECRET, name);
	if (!secret || md_secret_managed(secret))
		return mesh_fail(err, MESH_E_INVALID, "secret %.80s not found: create it from lines NAME=VALUE", name);
	int rc = dns01_variables_parse(&secret->spec.data, out, err);
	return rc ? mesh_wrap(err, rc, "secret %s", name) : 0;
}

int dns01_check(const struct store *s, const struct md_acme_settings *settings, struct mesh_err *err)
{
	const char *provider = settings->dns_provider;
	struct buf variables = { 0 };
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
	int rc = dns01_variables(s, settings, &variables, err);
	buf_fini_secret(&variables);
	return rc;
}

bool dns01_proves(const struct md_acme_settings *settings, const char *host)
{
	for (size_t i = 0; i < settings->dns_domains.n; i++)
		if (wishes_is_within(host, settings->dns_domains.v[i]))
			return true;
	return *host == '*' || (settings->dns_provider && !settings->dns_domains.n);
}

/* A DNS program waits by itself. */
unsigned dns01_wait_s(const struct md_acme_settings *settings)
{
	return settings->dns_wait_s || !settings->dns_provider ? settings->dns_wait_s : WAIT_DEFAULT_S;
}
