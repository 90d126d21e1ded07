/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the sysctls by which conntrack ends idle flows. A task's answer is translated only while conntrack has its flow.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/netlink/conntrack.h"

/* Those of UDP; 0: the kernel does not tell. */
struct timeouts {
	uint32_t single_s, stream_s;
};
struct timeouts timeouts_get(void);
/* Raises those that are too short, and lowers none. */
void timeouts_raise(void);
/* The time since the last packet of a UDP flow, or less. Pure. */
uint32_t timeouts_quiet_s(const struct timeouts *t, const struct ct_flow *f);
