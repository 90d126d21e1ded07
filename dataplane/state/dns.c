/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/dns.h"

#include <ctype.h>

#define T dp_record
static SCHEMA(SF(1, STR, "name", name, 0),
              SF(2, STRS, "addresses", addresses, 0),
              SF(3, STR, "target", target, 0),
              SF(4, ID, "network", network, 0));
#undef T

#define T dp_name_server
static SCHEMA(SF(1, STR, "address", address, 0), SF(2, ID, "network", network, 0));
#undef T

#define T dp_forward
static SCHEMA(SF(1, STR, "domain", domain, 0), SF_LIST(2, "servers", servers, dp_name_server, 0));
#undef T

#define T dp_dns
SCHEMA(SF(1, ID, "id", id, 0),
       SF_LIST(2, "records", records, dp_record, 0),
       SF_LIST(3, "forwards", forwards, dp_forward, 0));
#undef T

bool dp_name_is_in(const char *name, const char *domain)
{
	size_t n = strlen(name), d = strlen(domain);
	return n >= d && streq(name + n - d, domain) && (n == d || name[n - d - 1] == '.');
}

static bool is_label(const char *text)
{
	size_t n = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_");
	return n && n <= 63 && !text[n];
}

bool dp_internal_name(const char *service, const char *stack, char out[DP_NAME_SIZE])
{
	size_t n = stack ? strlen(stack) : 0;
	if (!service || !is_label(service) || (n && !is_label(stack)))
		return false;

	if (n && starts_with(service, stack) && service[n] == '_' && service[n + 1])
		service += n + 1;

	char *end = stpcpy(out, service);
	if (n)
		end = stpcpy(stpcpy(end, "."), stack);
	stpcpy(end, DP_INTERNAL);
	for (char *c = out; *c; c++)
		*c = (char)tolower((unsigned char)*c);
	return !dp_name_is_in(out, DP_VPN_DOMAIN);
}
