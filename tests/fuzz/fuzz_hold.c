/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Packets from outside to a sleeping service: a byte says from where and when, two bytes the length, then the packet. */
#include <stdint.h>
#include <stdlib.h>

#include "dataplane/plan/hold.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static bool every_second(void *, uint64_t service)
{
	return service & 1;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct hold *h = hold_new(1);
	struct hold_ops ops = { 0 };
	int64_t now = 1;
	while (n > 3) {
		size_t len = ((size_t)p[1] << 8 | p[2]) % (n - 2);
		uint8_t *exact = malloc(len + !len); /* so that a sanitizer finds reads after the end */
		memcpy(exact, p + 3, len);
		struct hold_packet in = { .ip = exact,
			                  .len = len,
			                  .from = (enum hold_from)(p[0] % 3),
			                  .service = p[0] & 4,
			                  .at_once = p[0] & 8,
			                  .serves = p[0] & 16 };
		now += (int64_t)(p[0] >> 5) * 300000000;
		hold_take(h, &in, now, &ops);
		(void)hold_step(h, now, &ops);
		free(exact);
		p += 3 + len;
		n -= 3 + len;
	}
	hold_release(h, every_second, NULL, &ops);
	for (size_t i = 0; i < ops.len; i++) {
		struct hold_head head;
		if (ops.data[i].kind == HOLD_SEND && !hold_parse(ops.data[i].packet, ops.data[i].len, &head))
			abort();
	}
	hold_ops_fini(&ops);
	hold_free(h);
	return 0;
}
