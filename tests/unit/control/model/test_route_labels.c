/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The labels mesh.http.*, and the syntax of names and paths. */
#include "base/core/mem.h"
#include "control/model/labels/labels.h"
#include "tests/support/test.h"

#define HOST MD_LABEL_HTTP_HOST "=shop.test;"
#define LONGEST_PART "a23456789012345678901234567890123456789012345678901234567890123"

static void put_list(struct buf *b, const struct str_list *l)
{
	for (size_t i = 0; i < l->n; i++)
		buf_printf(b, "%s%s", i ? "," : "", l->v[i]);
	buf_puts(b, " ");
}

/* text: "key=value;key=value". Returns "hosts paths secrets port protocol tls issuer", or the error. */
static const char *parsed(const char *text)
{
	static struct buf b;
	CLEAN_FREE char *copy = xstrdup(text);
	struct str_map labels = { 0 };
	struct mesh_err err = { 0 };
	struct md_labels l;
	for (char *rest = copy, *value; (value = strsep(&rest, ";"));) {
		const char *key = strsep(&value, "=");
		smap_set(&labels, key, value);
	}
	buf_fini(&b);
	if (md_labels_parse(&labels, &l, &err)) {
		buf_puts(&b, err.msg);
	} else {
		put_list(&b, &l.http.hosts);
		put_list(&b, &l.http.paths);
		put_list(&b, &l.http.secrets);
		buf_printf(&b, "%u %s %s %s", l.http.port, door_protocol_names.names[l.http.protocol],
		           door_tls_names.names[l.http.tls], md_issuer_names.names[l.http.issuer]);
	}
	md_labels_fini(&l);
	smap_clear(&labels);
	buf_put_u8(&b, 0);
	return (const char *)b.data;
}

static void names_and_paths_get_one_spelling(void **)
{
	static const char *const rows[][2] = {
		{ "mesh.http.host=shop.test", "shop.test /  0 http on auto" },
		{ "mesh.http.host=Shop.TEST., shop.test *.Shop.test", "shop.test,*.shop.test /  0 http on auto" },
		{ "mesh.http.host=localhost,xn--bcher-kva.test,1.a_b.x1",
		  "localhost,xn--bcher-kva.test,1.a_b.x1 /  0 http on auto" },
		{ "mesh.http.host=" LONGEST_PART ".test", LONGEST_PART ".test /  0 http on auto" },
		{ HOST "mesh.http.path=/Api/,/.well-known/x~1,/,/Api",
		  "shop.test /Api,/.well-known/x~1,/  0 http on auto" },
		{ HOST "mesh.http.port=65535;mesh.http.protocol=h2c", "shop.test /  65535 h2c on auto" },
		{ HOST "mesh.http.tls=optional;mesh.http.certificate=c.pem,k",
		  "shop.test / c.pem,k 0 http optional auto" },
		{ HOST "mesh.http.issuer=cluster", "shop.test /  0 http on cluster" },
		{ HOST "mesh.http.tls=passthrough", "shop.test /  0 http passthrough auto" },
		{ "mesh.http.port=auto", "   0 http on auto" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		assert_string_equal(parsed(rows[i][0]), rows[i][1]);
}

static void mistakes_are_told_with_what_to_do(void **)
{
	static const char *const rows[][2] = {
		{ "mesh.http.host= ,", "label mesh.http.host: empty: remove it instead" },
		{ "mesh.http.host=bücher.test", "in its ASCII form, which begins with xn--" },
		{ "mesh.http.host=https://shop.test", "'https://shop.test' is no name: give the name alone" },
		{ "mesh.http.host=shop.test/api", "a path belongs in mesh.http.path" },
		{ "mesh.http.host=shop.test:8080", "the task's port belongs in mesh.http.port" },
		{ "mesh.http.host=192.0.2.7", "an address cannot have a route" },
		{ "mesh.http.host=2001:db8::1", "an address cannot have a route" },
		{ "mesh.http.host=*", "a wildcard is the whole first part" },
		{ "mesh.http.host=a*.shop.test", "a wildcard is the whole first part" },
		{ "mesh.http.host=*.*.test", "a wildcard is the whole first part" },
		{ "mesh.http.host=a..test", "parts of 1 to 63" },
		{ "mesh.http.host=shop.test..", "parts of 1 to 63" },
		{ "mesh.http.host=-a.test", "parts of 1 to 63" },
		{ "mesh.http.host=x" LONGEST_PART ".test", "parts of 1 to 63" },
		{ "mesh.http.host=" LONGEST_PART "." LONGEST_PART "." LONGEST_PART "." LONGEST_PART, "at most 253" },
		{ "mesh.http.host=a.test\nb.test", "is no name" },
		{ "mesh.http.host=a.test#", "is no name" },
		{ HOST "mesh.http.path=api", "label mesh.http.path: 'api' is not the beginning of a path" },
		{ HOST "mesh.http.path=/api/*", "without patterns" },
		{ HOST "mesh.http.path=//", "is not the beginning of a path" },
		{ HOST "mesh.http.path=/a//b", "is not the beginning of a path" },
		{ HOST "mesh.http.path=/a/../b", "is not the beginning of a path" },
		{ HOST "mesh.http.path=/a%20b", "is not the beginning of a path" },
		{ HOST "mesh.http.port=0", "'0' is neither a port of 1 to 65535 nor auto" },
		{ HOST "mesh.http.port=65536", "neither a port" },
		{ HOST "mesh.http.port=4294967376", "neither a port" },
		{ HOST "mesh.http.port=80/tcp", "neither a port" },
		{ HOST "mesh.http.port=", "neither a port" },
		{ HOST "mesh.http.protocol=ftp", "'ftp' is none of http, h2c" },
		{ HOST "mesh.http.tls=true", "'true' is none of on, optional, off, passthrough" },
		{ HOST "mesh.http.certificate=a,b,c", "more than 2 parts" },
		{ HOST "mesh.http.certificate=/etc/ssl/shop.pem", "is not the name of a secret" },
		{ HOST "mesh.http.certificate=authority:root", "is not the name of a secret" },
		{ "mesh.http.path=/api", "label mesh.http.path: means nothing without mesh.http.host=NAME" },
		{ HOST "mesh.http.tls=passthrough;mesh.http.path=/api", "the proxy cannot read requests" },
		{ HOST "mesh.http.tls=off;mesh.http.issuer=acme",
		  "with mesh.http.tls=off the proxy needs no certificate" },
		{ HOST "mesh.http.certificate=c;mesh.http.issuer=acme", "remove one" },
		{ "mesh.http.hosts=shop.test",
		  "unknown; labels that begin with mesh.http are mesh.http.host, mesh.http.path," },
		{ "mesh.https.host=shop.test", "unknown; labels that begin with mesh. are mesh.strategy, " },
		{ "mesh.https.host=shop.test", " mesh.http*" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		if (!strstr(parsed(rows[i][0]), rows[i][1]))
			fail_msg("%s: %s", rows[i][0], parsed(rows[i][0]));
}

static void wrong_options_are_refused(void **)
{
	static const char *const rows[][2] = {
		{ "auth.basci=x", "unknown; similar labels are mesh.http.auth.client, " },
		{ "routes.Admin.path=/a", "write mesh.http.routes.NAME.KEY" },
		{ "routes.a.routes.b.path=/a", "label mesh.http.routes.a.routes.b.path: unknown" },
		{ "routes.a.port=x", "label mesh.http.routes.a.port: 'x' is neither" },
		{ "auth.basic=s;mesh.http.routes.a.tls=passthrough", "the proxy cannot read requests" },
		{ "auth.basic=ann:$apr1$x", "is not the name of a secret" },
		{ "auth.basic=", "empty" },
		{ "auth.basic.realm=x", "means nothing without mesh.http.auth.basic" },
		{ "auth.forward=https://gate", "is not http://SERVICE" },
		{ "auth.forward=http://gate.example.com", "is not http://SERVICE" },
		{ "auth.forward=http://gate:0", "is not http://SERVICE" },
		{ "auth.forward=http://gate/a b", "is not http://SERVICE" },
		{ "auth.forward=http://gate;mesh.http.auth.forward.headers=Con*", "that the proxy may set" },
		{ "request.header.Content-Length=0", "that the proxy may set" },
		{ "request.header.a b=0", "that the proxy may set" },
		{ "response.header.A=b\r\nC: d", "without control characters" },
		{ "sources=10.0.0.0/33", "is not an address or range" },
		{ "sources=vpn:", "vpn, or vpn:PEER" },
		{ "sources=vpn:Laptop", "vpn, or vpn:PEER" },
		{ "sources=vpns", "vpn, or vpn:PEER" },
		{ "ratelimit=0/1s", "is not REQUESTS/PERIOD" },
		{ "ratelimit=10/0s", "is not REQUESTS/PERIOD" },
		{ "cors.origins=https://a.test/", "without a path" },
		{ "hsts=preload", "is not SECONDS" },
		{ "auth.client.header=Subject", "means nothing without mesh.http.auth.client" },
		{ "http2=off", "true or false" },
		{ "timeout=30", "a duration of 1s to 24h" },
		{ "timeout.websocket=25h", "a duration of 1s to 24h" },
		{ "backend.tls=true", "verify or insecure" },
		{ "backend.tls=verify", "verify needs mesh.http.backend.tls.root" },
		{ "backend.tls=insecure;mesh.http.backend.tls.root=r", "insecure has no root" },
		{ "backend.tls=insecure;mesh.http.backend.tls.name=a)", "is not a name" },
		{ "compress=yes", "true, false" },
		{ "strip=/a}", "the beginning of a path" },
		{ "redirect=^/a", "neither REGEX REPLACEMENT" },
		{ "redirect=^(a) /$1x", "has no group '1x'" },
		{ "rewrite=^/(.*) /?q=$1", "changes only the path" },
		{ "match.path=*.css", "near character 1: nothing is there to repeat" },
		{ "match.path=(*ACCEPT)", "nothing is there to repeat" },
		{ "match.path=a++", "nothing is there to repeat" },
		{ "match.path=^(\\w+/?)*$", "a repetition of a repetition" },
		{ "match.path=((ab){99}){99}", "too large" },
		{ "match.path=(?=a)", "a group is" },
		{ "match.path=(a)\\1", "the escapes are" },
		{ "match.path=a)|(b", "a ( is missing" },
		{ "match.path=[z-a]", "a range must end" },
		{ "match.path=[a", "ends too early" },
		{ "match.path=^(/[\\w-.[:alpha:]]+)*/{id}$", "shop.test /  0 http on auto" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEAN_FREE char *labels = xasprintf(HOST MD_LABEL_HTTP "%s", rows[i][0]);
		if (!strstr(parsed(labels), rows[i][1]))
			fail_msg("%s: %s", rows[i][0], parsed(labels));
	}
	assert_non_null(
		strstr(parsed("mesh.http.port=80;mesh.http.auth.basic=s"), "means nothing without mesh.http.host"));
}

static void a_wildcard_stands_for_one_part(void **)
{
	assert_true(door_host_matches("shop.test", "shop.test"));
	assert_true(door_host_matches("*.shop.test", "a.shop.test"));
	assert_false(door_host_matches("*.shop.test", "shop.test"));
	assert_false(door_host_matches("*.shop.test", ".shop.test"));
	assert_false(door_host_matches("*.shop.test", "a.b.shop.test"));
	assert_false(door_host_matches("a.shop.test", "b.shop.test"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names_and_paths_get_one_spelling),
		cmocka_unit_test(mistakes_are_told_with_what_to_do),
		cmocka_unit_test(wrong_options_are_refused),
		cmocka_unit_test(a_wildcard_stands_for_one_part),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
