/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Certificates of the front door against OpenSSL: it makes what is read here, and checks what is made here. */
#include "base/os/clock.h"
#include "base/os/fs.h"
#include "control/features/door/x509/authority.h"
#include "control/features/door/x509/bundle.h"
#include "tests/support/shell.h"
#include "tests/support/test.h"

#define EC "-newkey ec -pkeyopt ec_paramgen_curve:"
#define DAY (86400 * NS_PER_SEC)

static char dir[] = "/tmp/mesh-test-bundle-XXXXXX";
static struct bundle bundle;
static struct mesh_err err;

#define SH(...) assert_int_equal(shell("exec 2>log; " __VA_ARGS__), 0)

/* Makes NAME.crt and NAME.key. */
static void make(const char *name, const char *key, const char *more)
{
	SH("openssl req -x509 -nodes -days 30 -keyout %s.key -out %s.crt -subj /CN=%s %s %s", name, name, name, key,
	   more);
}

static int setup(void **)
{
	if (!mkdtemp(dir) || chdir(dir))
		return -1;
	make("root", EC "P-256", "");
	make("mid", EC "P-384", "-CA root.crt -CAkey root.key");
	make("leaf", EC "P-256",
	     "-CA mid.crt -CAkey mid.key -utf8 -subj '/O=Müller/OU=a/OU=b' -addext "
	     "'subjectAltName=critical,IP:192.0.2.1,DNS:Shop.Test,DNS:*.shop.test' -addext 1.2.3.4=critical,DER:05:00");
	return 0;
}

static int teardown(void **)
{
	bundle_fini(&bundle);
	fs_remove_tree(dir);
	return 0;
}

static void save(const char *path, const struct bytes *b)
{
	assert_int_equal(fs_write(path, b->p, b->n, 0600, FS_CACHED, NULL), 0);
}

/* Reads what the command prints. */
static int read_output(const char *command)
{
	struct buf text = { 0 };
	SH("(%s) >in", command);
	assert_int_equal(fs_read("in", 1u << 20, &text, NULL), 0);
	bundle_fini(&bundle);
	int rc = bundle_read(text.data, text.len, &bundle, &err);
	buf_fini(&text);
	if (!rc)
		save("out", &bundle.pem);
	return rc;
}

static void refused(const char *command, const char *words)
{
	assert_int_equal(read_output(command), MESH_E_INVALID);
	if (!strstr(err.msg, words))
		fail_msg("%s: %s", command, err.msg);
}

static void test_a_chain_is_put_in_order_without_its_root_and_other_text(void **)
{
	assert_int_equal(read_output("echo 'Bag Attributes'; openssl ecparam -name prime256v1; cat leaf.key root.crt; "
	                             "openssl x509 -text -in mid.crt; sed 's/$/\\r/' leaf.crt; cat leaf.key"),
	                 0);
	SH("cat leaf.crt mid.crt leaf.key | cmp - out");
	assert_int_equal(bundle.names.n, 2);
	assert_string_equal(bundle.names.v[0], "shop.test");
	assert_string_equal(bundle.names.v[1], "*.shop.test");
	assert_int_equal(bundle.not_after - bundle.not_before, 30 * DAY);
}

static void test_the_usual_keys_are_read_in_both_forms(void **)
{
	static const char *const keys[] = { "-newkey rsa:2048", "-newkey rsa:3072", EC "P-256", EC "P-384",
		                            EC "P-521" };
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		make("k", keys[i], "");
		assert_int_equal(read_output("cat k.crt k.key"), 0);
		assert_int_equal(read_output("cat k.crt; openssl pkey -traditional -in k.key"), 0);
		refused("cat leaf.crt k.key", "belongs to none");
	}
}

static void test_what_a_proxy_could_not_load_is_refused(void **)
{
	refused("true", "no certificate in PEM");
	refused("openssl x509 -in leaf.crt -outform der", "no certificate in PEM");
	refused("cat leaf.key", "no certificate in PEM");
	refused("cat leaf.crt", "no private key");
	refused("cat leaf.crt leaf.key mid.key", "more than one private key");
	refused("cat leaf.crt; head -n 2 leaf.key", "block number 2 is damaged");
	refused("sed 3d leaf.crt; cat leaf.key", "certificate number 1 is damaged");
	refused("sed '3s/^./!/' leaf.crt; cat leaf.key", "block number 1 is damaged");
	refused("cat leaf.crt; openssl pkey -in leaf.key -aes128 -passout pass:abcd", "has a password");
	refused("cat leaf.crt; openssl pkey -traditional -in leaf.key -aes128 -passout pass:abcd", "has a password");
	refused("for i in 1 2 3 4 5 6; do cat leaf.crt mid.crt; done; cat leaf.key", "more than 10 certificates");
	make("small", "-newkey rsa:1024", "-CA root.crt -CAkey root.key");
	refused("cat small.crt small.key", "neither RSA");
	make("below", EC "P-256", "-CA small.crt -CAkey small.key");
	refused("cat below.crt small.crt below.key", "too weak");
	make("sha1", EC "P-256", "-sha1 -CA root.crt -CAkey root.key");
	refused("cat sha1.crt sha1.key", "too weak");
	make("edwards", "-newkey ed25519", "");
	refused("cat edwards.crt edwards.key", "neither RSA");
}

/* Its lengths take every form that DER has for them. */
static const char *host_of_length(size_t n)
{
	static char host[256];
	for (size_t i = 0; i < n; i++)
		host[i] = i % 50 == 48 ? '.' : 'a';
	host[n] = '\0';
	return host;
}

static void test_strict_clients_accept_what_the_authority_signs(void **)
{
	static const size_t lengths[] = { 6, 64, 65, 127, 128, 253 };
	struct bytes authority = { 0 }, pem = { 0 };
	int64_t now = clock_wall_ns() / NS_PER_SEC * NS_PER_SEC;
	assert_int_equal(authority_make("abcdefghijklmnopqrstuvwxy", now, &authority, &err), 0);
	CLEAN_FREE char *root = authority_root(&authority);
	assert_null(strstr(root, "KEY"));
	save("ca.crt", &(struct bytes){ (uint8_t *)root, strlen(root) });
	for (size_t i = 0; i < ARRAY_SIZE(lengths); i++) {
		const char *host = host_of_length(lengths[i]);
		assert_int_equal(authority_sign(&authority, host, now - DAY, now + DAY, &pem, &err), 0);
		save("signed", &pem);
		SH("openssl verify -x509_strict -check_ss_sig -purpose sslserver -auth_level 2 -no-CApath -no-CAstore "
		   "-CAfile ca.crt "
		   "-verify_hostname %s signed >&2",
		   host);
		assert_int_equal(read_output("cat signed"), 0);
		assert_string_equal(bundle.names.v[0], host);
		assert_int_equal(bundle.not_after, now + DAY);
	}
	SH("! openssl verify -purpose sslclient -CAfile ca.crt signed >&2");
	authority_wipe(&pem);
	authority_wipe(&authority);
}

static void test_a_request_has_the_name_and_the_key(void **)
{
	struct bytes key = { 0 }, request = { 0 };
	for (size_t n = 20; n < 253; n += 180) {
		assert_int_equal(authority_request(host_of_length(n), &key, &request, &err), 0);
		save("r.key", &key);
		save("r.csr", &request);
		SH("openssl req -in r.csr -verify -noout 2>&1 | grep -q 'verify OK'");
		assert_int_equal(read_output("openssl req -x509 -in r.csr -copy_extensions copy -CA root.crt -CAkey "
		                             "root.key; cat r.key"),
		                 0);
		assert_string_equal(bundle.names.v[0], host_of_length(n));
	}
	authority_wipe(&key);
	authority_wipe(&request);
}

static void test_trusted_roots_are_certificates_alone(void **)
{
	struct buf text = { 0 };
	char *roots = NULL;
	assert_int_equal(bundle_read_roots("hello", &roots, &err), MESH_E_INVALID);
	assert_int_equal(fs_read("root.crt", 1u << 20, &text, NULL), 0);
	assert_int_equal(bundle_read_roots(buf_str(&text), &roots, &err), 0);
	assert_string_equal(roots, buf_str(&text));
	free(roots);
	assert_int_equal(fs_read("root.key", 1u << 20, &text, NULL), 0);
	assert_int_equal(bundle_read_roots(buf_str(&text), &roots, &err), MESH_E_INVALID);
	buf_fini(&text);
}

/* Returns the fault of these files as an authority in so many days, or "". OpenSSL must agree. */
static const char *fault_of(const char *files, const char *leaf, int days)
{
	CLEAN_BUF struct buf text = { 0 };
	int64_t at = clock_wall_ns() + days * DAY;
	SH("cat %s >roots", files);
	assert_int_equal(fs_read("roots", 1u << 20, &text, NULL), 0);

	bool verifies = !shell("openssl verify -auth_level 2 -attime %lld -trusted roots %s >log 2>&1",
	                       (long long)(at / NS_PER_SEC), leaf);
	assert_int_equal(bundle_check_roots(buf_str(&text), at, &err) == 0, verifies);
	return verifies ? "" : err.msg;
}

static void test_an_authority_needs_a_valid_root(void **)
{
	make("short", "-newkey rsa:1024", "");
	make("below", EC "P-256", "-CA short.crt -CAkey short.key");
	assert_string_equal(fault_of("root.crt", "mid.crt", 1), "");
	assert_string_equal(fault_of("short.crt mid.crt root.crt", "mid.crt", 1), "");
	assert_non_null(strstr(fault_of("mid.crt", "mid.crt", 1), "no root"));
	assert_non_null(strstr(fault_of("root.crt", "mid.crt", 31), "has expired"));
	assert_non_null(strstr(fault_of("root.crt", "mid.crt", -1), "not valid yet"));
	assert_non_null(strstr(fault_of("short.crt", "below.crt", 1), "2048 bits"));
}

/* The certificates for six days of Let's Encrypt have none. */
static void test_a_certificate_needs_no_subject(void **)
{
	make("bare", EC "P-256", "-CA mid.crt -CAkey mid.key -subj / -addext subjectAltName=critical,DNS:bare.test");
	assert_int_equal(read_output("cat bare.crt mid.crt bare.key"), 0);
	assert_true(strs_has(&bundle.names, "bare.test"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_chain_is_put_in_order_without_its_root_and_other_text),
		cmocka_unit_test(test_the_usual_keys_are_read_in_both_forms),
		cmocka_unit_test(test_what_a_proxy_could_not_load_is_refused),
		cmocka_unit_test(test_strict_clients_accept_what_the_authority_signs),
		cmocka_unit_test(test_a_request_has_the_name_and_the_key),
		cmocka_unit_test(test_trusted_roots_are_certificates_alone),
		cmocka_unit_test(test_an_authority_needs_a_valid_root),
		cmocka_unit_test(test_a_certificate_needs_no_subject),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
