/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Host names in mesh.allow.to. */
#include "tests/support/test.h"

#include "base/core/mem.h"
#include "control/model/labels/hosts.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/peers.h"

/* Returns the first part as "host NAME PORT" or "service NAME PORT", or the error. */
static char *parsed(const char *label, const char *value)
{
	struct str_map labels = { 0 };
	struct mesh_err err = { 0 };
	struct md_labels l;
	char *text;

	smap_set(&labels, label, value);
	if (md_labels_parse(&labels, &l, &err)) {
		text = xstrdup(err.msg);
	} else {
		const struct md_policy_rule *r = l.to.part.n ? l.to.part.v : l.from.part.v;
		text = xasprintf("%s %s %u", r->host ? "host" : "service", r->host ?: r->service, r->port);
		assert_int_equal(md_has_host_rules(&labels), r->host != NULL);
	}
	md_labels_fini(&l);
	smap_clear(&labels);
	return text;
}

static void expect(const char *label, const char *value, const char *want)
{
	CLEAN_FREE char *got = parsed(label, value);
	if (!strstr(got, want))
		fail_msg("%s=%s\nwant %s\ngot  %s", label, value, want, got);
}

static void names_are_folded(void **)
{
	expect(MD_LABEL_ALLOW_TO, "dns:api.pay.example:443", "host api.pay.example 443");
	expect(MD_LABEL_ALLOW_TO, "dns:API.Pay.Example.", "host api.pay.example 0");
	expect(MD_LABEL_ALLOW_TO, "dns:*.s3.example.:443,db", "host *.s3.example 443");
	expect(MD_LABEL_ALLOW_TO, "dns:1.pool.example", "host 1.pool.example 0");
	expect(MD_LABEL_ALLOW_TO, "dns:intranet:80", "host intranet 80");
}

static void a_service_may_be_called_dns(void **)
{
	expect(MD_LABEL_ALLOW_TO, "dns", "service dns 0");
	expect(MD_LABEL_ALLOW_TO, "dns:53", "service dns 53");
	expect(MD_LABEL_ALLOW_TO, "dns:53,db dns:853", "service dns 53");
	expect(MD_LABEL_ALLOW_TO, "DNS:53", "service DNS 53");
	expect(MD_LABEL_ALLOW_TO, "mydns:53", "service mydns 53");
	expect(MD_LABEL_ALLOW_FROM, "dns:53", "service dns 53");
}

static void a_peer_is_no_port_of_the_service_vpn(void **)
{
	expect(MD_LABEL_ALLOW_FROM, "vpn:laptop", "service vpn:laptop 0");
	expect(MD_LABEL_ALLOW_TO, "vpn:3d-printer:631,db", "service vpn:3d-printer 631");
	expect(MD_LABEL_ALLOW_FROM, "vpn", "service vpn 0");
	expect(MD_LABEL_ALLOW_FROM, "vpn:5432,db", "service vpn 5432");
	expect(MD_LABEL_ALLOW_FROM, "vpn:5432:80", "is none of SERVICE");
	expect(MD_LABEL_ALLOW_FROM, "vpn:", "does not end with a port");
	expect(MD_LABEL_ALLOW_FROM, "vpn:laptop:0", "does not end with a port");
	expect(MD_LABEL_ALLOW_FROM, "vpn:Laptop", "names no peer");
	expect(MD_LABEL_ALLOW_FROM, "vpn:*", "names no peer");
	expect(MD_LABEL_ALLOW_FROM, "vpn:[nas]:80", "names no peer");
	expect(MD_LABEL_ALLOW_TO, "vpn:nas:1:2", "names no peer");
	assert_false(md_peer_name_is_valid("5432") || md_peer_name_is_valid("") || md_peer_name_is_valid("a-"));
}

static void mistakes_are_named(void **)
{
	static const char *const rows[][2] = {
		{ "dns:*", "label mesh.allow.to: 'dns:*': write 'outside' for all hosts" },
		{ "dns:*:443", "write 'outside' for all hosts" },
		{ "dns:api.*.example", "a star must be the whole first part" },
		{ "dns:*s3.example", "a star must be the whole first part" },
		{ "dns:*.*.example", "a star must be the whole first part" },
		{ "dns:192.0.2.7:443", "an address is no host name" },
		{ "dns:192.0.2.0/24", "an address is no host name" },
		{ "dns:2001:db8::1", "an address is no host name" },
		{ "dns:[2001:db8::1]:443", "an address is no host name" },
		{ "dns:https://api.example", "not a URL" },
		{ "https://api.example/", "not a URL" },
		{ "DNS:Api.Pay.Example.", "'DNS:Api.Pay.Example.': write 'dns:' in lower case" },
		{ "Dns:api.example:443", "write 'dns:' in lower case" },
		{ "dns:", "a host name has letters" },
		{ "dns::443", "a host name has letters" },
		{ "dns:53:443", "a host name has letters" },
		{ "dns:a..example", "a host name has letters" },
		{ "dns:.example", "a host name has letters" },
		{ "dns:api.example..", "a host name has letters" },
		{ "dns:api.example/v1", "a host name has letters" },
		{ "dns:api.example:0", "does not end with a port" },
		{ "dns:api.example:https", "does not end with a port" },
		{ "dns:70000", "does not end with a port" },
		{ "api.example:443", "for a host outside the cluster, write dns:api.example:443" },
		{ "*.s3.example", "write dns:*.s3.example" },
		{ "192.0.2.300", "is no range of addresses and no host name" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		expect(MD_LABEL_ALLOW_TO, rows[i][0], rows[i][1]);
	expect(MD_LABEL_ALLOW_FROM, "dns:api.example", "Names outside the cluster cannot be given for callers");
	expect(MD_LABEL_ALLOW_FROM, "DNS:api.example", "Names outside the cluster cannot be given for callers");
}

static void names_are_bounded(void **)
{
	CLEAN_BUF struct buf many = { 0 }, name = { 0 };

	for (int i = 0; i < 64; i++)
		buf_printf(&many, "dns:h%d.example,", i);
	expect(MD_LABEL_ALLOW_TO, buf_str(&many), "host h0.example 0");
	buf_puts(&many, "dns:more.example");
	expect(MD_LABEL_ALLOW_TO, buf_str(&many), "more than 64 parts");

	buf_puts(&name, "dns:");
	for (int i = 0; i < 126; i++)
		buf_puts(&name, "a.");
	buf_puts(&name, "b");
	expect(MD_LABEL_ALLOW_TO, buf_str(&name), "a.b 0");
	buf_puts(&name, "c");
	expect(MD_LABEL_ALLOW_TO, buf_str(&name), "at most 253 characters");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names_are_folded),
		cmocka_unit_test(a_service_may_be_called_dns),
		cmocka_unit_test(a_peer_is_no_port_of_the_service_vpn),
		cmocka_unit_test(mistakes_are_named),
		cmocka_unit_test(names_are_bounded),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
