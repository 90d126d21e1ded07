/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/dns/parse.h"

#include <ctype.h>

#include "base/spec/routes/route.h"

constexpr unsigned long DNS_PORT = 53;

int dns_parse_name(const char *text, char out[DP_NAME_SIZE], struct mesh_err *err)
{
	text = text ?: "";
	size_t n = strlen(text);
	if (n && text[n - 1] == '.')
		n--;
	if (n > DOOR_HOST_MAX)
		return mesh_fail(err, MESH_E_INVALID, "a name has at most %d characters", DOOR_HOST_MAX);

	for (size_t i = 0; i < n; i++)
		out[i] = (char)tolower((unsigned char)text[i]);
	out[n] = '\0';
	if (*out == '*' || !door_host_is_valid(out))
		return mesh_fail(
			err, MESH_E_INVALID,
			"'%s' is no name: write letters, digits, '-' and '_' between dots, as in nas.corp.example",
			text);
	return 0;
}

/* A label of a reverse name has a byte of an IPv4 address, or half a byte of an IPv6 one. */
static unsigned label_of(const struct ip_addr *ip, unsigned i)
{
	if (ip_addr_is_v4(ip))
		return ip->b[12 + i];
	return i % 2 ? ip->b[i / 2] & 15u : ip->b[i / 2] >> 4u;
}

static bool has_host_bits(const struct ip_addr *ip, unsigned prefix)
{
	for (unsigned bit = prefix + (ip_addr_is_v4(ip) ? 96 : 0); bit < 128; bit++)
		if (ip->b[bit / 8] & 0x80u >> bit % 8)
			return true;
	return false;
}

/* A prefix that ends within a label needs a domain for each value of that label. */
static void add_reverse_domains(const struct ip_addr *ip, unsigned prefix, struct str_list *out)
{
	bool v4 = ip_addr_is_v4(ip);
	unsigned label_bits = v4 ? 8 : 4, labels = (prefix + label_bits - 1) / label_bits;

	for (unsigned k = 0; k < 1u << (labels * label_bits - prefix); k++) {
		CLEAN_BUF struct buf name = { 0 };
		for (unsigned i = labels; i-- > 0;) {
			unsigned offset = i + 1 == labels ? k : 0;
			buf_printf(&name, v4 ? "%u." : "%x.", label_of(ip, i) + offset);
		}
		strs_addf(out, "%s%s", buf_str(&name), v4 ? "in-addr.arpa" : "ip6.arpa");
	}
}

int dns_parse_domains(const char *text, struct str_list *out, struct mesh_err *err)
{
	char name[DP_NAME_SIZE];
	struct ip_addr ip;
	unsigned prefix;

	if (!text || !strchr(text, '/')) {
		int rc = dns_parse_name(text, name, err);
		if (!rc)
			strs_add(out, name);
		return rc;
	}

	if (ip_addr_parse(text, &ip, &prefix) || (ip_addr_is_v4(&ip) && strchr(text, ':')) ||
	    has_host_bits(&ip, prefix))
		return mesh_fail(err, MESH_E_INVALID,
		                 "'%.100s' is no range: write its first address and its prefix, as in 10.8.0.0/16",
		                 text);
	add_reverse_domains(&ip, prefix, out);
	return 0;
}

bool dns_parse_address(const char *text, char out[IP_ADDR_TEXT_MAX])
{
	struct ip_addr ip;
	if (!text || strchr(text, '/') || ip_addr_parse(text, &ip, NULL))
		return false;

	ip_addr_format(&ip, out);
	return true;
}

int dns_parse_server(const char *text, struct str_list *out, struct mesh_err *err)
{
	text = text ?: "";
	char address[IP_ADDR_TEXT_MAX], *end = NULL;
	const char *hash = strchr(text, '#');
	CLEAN_FREE char *host = xstrndup(text, strcspn(text, "#"));
	unsigned long port = hash ? strtoul(hash + 1, &end, 10) : DNS_PORT;

	if (!dns_parse_address(host, address) || (end && *end) || !port || port > UINT16_MAX)
		return mesh_fail(
			err, MESH_E_INVALID,
			"'%.100s' is no address of a name server: write 10.8.0.1, or 10.8.0.1#5353 for another port",
			text);
	if (streq(address, "127.0.0.11") || streq(address, "0.0.0.0") || streq(address, "::"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s leads back to the task: give the address of another name server", address);

	CLEAN_FREE char *server = port == DNS_PORT ? xstrdup(address) : xasprintf("%s#%lu", address, port);
	strs_add_once(out, server);
	return 0;
}
