/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: helpers of the data plane's benchmarks: calls that must succeed, addresses from text. */
#pragma once

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/core/err.h"
#include "dataplane/dp.h"

/* Exits when call fails. call may refer to err, a struct mesh_err declared here. */
#define OK(call)                                                                                                       \
	do {                                                                                                           \
		struct mesh_err err = {};                                                                              \
		int _rc = (call);                                                                                      \
		if (_rc) {                                                                                             \
			fprintf(stderr, "bench-%s: %s: %s\n", program_invocation_short_name, #call,                    \
			        mesh_err_text(&err, _rc));                                                             \
			exit(1);                                                                                       \
		}                                                                                                      \
	} while (0)

static inline struct ip_addr ip_of(const char *text)
{
	struct ip_addr ip;

	OK(ip_addr_parse(text, &ip, NULL));
	return ip;
}
