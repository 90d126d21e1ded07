/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Of a stranger's datagram, the daemon reads only fields at fixed places, or it checks a MAC first. */
#include <arpa/inet.h>
#include <netinet/icmp6.h>
#include <poll.h>
#include <sched.h>

#include "dataplane/parts/nat/port.h"
#include "dataplane/wire/neighbour.h"
#include "tests/support/test.h"

#define PORT 4790

static void test_the_kernel_drops_hellos_of_other_lengths(void **)
{
	const struct sockaddr_in to = { AF_INET, htons(PORT), { htonl(INADDR_LOOPBACK) } };
	const size_t lengths[] = { HELLO_SIZE - 1, HELLO_SIZE + 1, HELLO_SIZE };
	uint32_t hello[64] = { htonl(HELLO_MAGIC) };
	if (unshare(CLONE_NEWNET))
		skip();
	assert_int_equal(system("ip link set lo up"), 0);
	CLEAN_CLOSE int in = nat_port_open(0, PORT);
	CLEAN_CLOSE int out = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	for (size_t i = 0; i < ARRAY_SIZE(lengths); i++)
		assert_int_equal(sendto(out, hello, lengths[i], 0, (const struct sockaddr *)&to, sizeof(to)),
		                 lengths[i]);
	assert_int_equal(poll(&(struct pollfd){ in, POLLIN }, 1, 10000), 1);
	assert_int_equal(recv(in, hello, sizeof(hello), 0), 20 + 8 + HELLO_SIZE);
}

static void test_only_the_first_option_of_an_advertisement_is_read(void **)
{
	uint8_t advert[40] = {
		ND_NEIGHBOR_ADVERT, [8] = 0xfd, [24] = ND_OPT_TARGET_LINKADDR, 1, 2, [32] = ND_OPT_TARGET_LINKADDR, 1, 4
	};
	struct neighbour_claim claim;
	assert_true(neighbour_parse_advert(advert, sizeof(advert), &claim));
	assert_int_equal(claim.mac[0], 2);
	/* With another option there, it still claims the address. */
	advert[24] = ND_OPT_MTU;
	assert_true(neighbour_parse_advert(advert, sizeof(advert), &claim));
	assert_int_equal(claim.mac[0], 0);
	assert_int_equal(claim.ip.b[0], 0xfd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_kernel_drops_hellos_of_other_lengths),
		cmocka_unit_test(test_only_the_first_option_of_an_advertisement_is_read),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
