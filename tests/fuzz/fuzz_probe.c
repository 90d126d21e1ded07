/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Frames that the prober reads at the VXLAN device. Also the file with the steps of pairs. */
#include <stdint.h>

#include "dataplane/parts/pairs/steps_file.h"
#include "dataplane/probe/probe.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	const struct ip_addr self = { { [10] = 0xff, 0xff, 192, 0, 2, 11 } };
	uint64_t token;
	struct probe_arrival arrival;
	(void)probe_parse(p, n, &self, &token);
	(void)probe_parse_arrival(p, n, &self, &arrival);

	struct map steps = { 0 }, ends = { 0 };
	steps_file_parse((const char *)p, n, &steps, &ends);
	map_fini_with(&steps, free);
	map_fini_with(&ends, free);
	return 0;
}
