/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The answers of wireguard-go. tests/netns/links/test_wireguard_go.py runs the real one. */
#include <errno.h>

#include "base/net/underlay.h"
#include "base/os/io.h"
#include "dataplane/parts/wireguard/uapi.h"
#include "tests/support/test.h"

/* Alice's keys in RFC 7748, section 6.1. */
#define PRIVATE "77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a"
#define PUBLIC "8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a"
#define PEER "public_key=" PUBLIC "\n"
#define END "errno=0\n\n"

static int decode(const char *text)
{
	struct wg_device d = { 0 };
	uint8_t key[WG_KEY];
	int rc = uapi_decode(text, strlen(text), &d, key);
	vec_fini(&d.peers);
	return rc;
}

static void a_device_is_read(void **)
{
	char hex[2 * WG_KEY + 1], text[IP_ADDR_TEXT_MAX];
	struct wg_device d = { 0 };
	struct ip_addr six;
	uint8_t key[WG_KEY];
	assert_int_equal(ip_addr_parse("fd00::c", &six, NULL), 0);
	struct ip_addr name = underlay_name(&six);
	CLEAN_FREE char *answer = xasprintf("private_key=" PRIVATE "\nlisten_port=4790\nof_a_later_version=1\n" PEER
	                                    "endpoint=198.51.100.7:4793\nlast_handshake_time_sec=1766260800\n"
	                                    "last_handshake_time_nsec=5\nallowed_ip=192.0.2.12/32\n"
	                                    "public_key=" PRIVATE "\nendpoint=[fd00::c]:4790\nallowed_ip=%s/32\n" END,
	                                    ip_addr_format(&name, text));

	assert_int_equal(uapi_decode(answer, strlen(answer), &d, key), 0);
	assert_string_equal(hex_format(key, WG_KEY, hex), PRIVATE);
	assert_string_equal(hex_format(d.key, WG_KEY, hex), PUBLIC);
	assert_int_equal(d.port, 4790);
	assert_int_equal(d.peers.len, 2);
	assert_string_equal(hex_format(d.peers.data[0].key, WG_KEY, hex), PUBLIC);
	assert_string_equal(ip_addr_format(&d.peers.data[0].addr, text), "192.0.2.12");
	assert_int_equal(d.peers.data[0].port, 4793);
	assert_int_equal(d.peers.data[0].agreed, 1766260800 * NS_PER_SEC + 5);
	assert_string_equal(ip_addr_format(&d.peers.data[1].addr, text), "fd00::c");
	assert_int_equal(d.peers.data[1].agreed, 0);
	vec_fini(&d.peers);
}

static void an_error_is_returned(void **)
{
	assert_int_equal(decode("errno=-98\n\n"), -EADDRINUSE);
	assert_int_equal(decode("errno=98\n\n"), -EADDRINUSE);
}

static void a_malformed_answer_is_refused(void **)
{
	static const char *const all[] = {
		"",
		"listen_port=4790\n\n",
		"errno=4096\n\n",
		"listen_port=65536\n" END,
		"private_key=77\n" END,
		"public_key=" PUBLIC "00\n" END,
		"long=" PUBLIC PUBLIC "\n" END,
		PEER "endpoint=192.0.2.12\n" END,
		PEER "endpoint=[nothing]:4790\n" END,
		PEER "allowed_ip=nothing\n" END,
		PEER "last_handshake_time_sec=9223372036854775807\n" END,
		PEER "last_handshake_time_nsec=1000000000\n" END,
	};
	assert_int_equal(decode(PEER END), 0);
	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		assert_int_equal(decode(all[i]), -EPROTO);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_device_is_read),
		cmocka_unit_test(an_error_is_returned),
		cmocka_unit_test(a_malformed_answer_is_refused),
	};
	return cmocka_run_group_tests_name("wireguard_uapi", tests, NULL, NULL);
}
