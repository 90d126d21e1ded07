/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Frames that the prober reads at the VXLAN device. */
#include <stdint.h>

#include "dataplane/probe/probe.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	const struct ip_addr self = { { [10] = 0xff, 0xff, 192, 0, 2, 11 } };
	uint64_t token;
	struct probe_arrival arrival;
	(void)probe_parse(p, n, &self, &token);
	(void)probe_parse_arrival(p, n, &self, &arrival);
	return 0;
}
