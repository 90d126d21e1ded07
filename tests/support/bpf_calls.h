/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: helpers of the BPF tests: addresses from text, calls that must succeed. */
#pragma once

#include "base/core/err.h"
#include "dataplane/drivers/ebpf/ebpf.h"
#include "tests/support/ip.h"
#include "tests/support/test.h"

/* Fails when call fails. call may refer to err, a struct mesh_err declared here. */
#define OK(call)                                                                                                       \
	do {                                                                                                           \
		struct mesh_err err = {};                                                                              \
		int _rc = (call);                                                                                      \
		if (_rc)                                                                                               \
			fail_msg("%s: %d %s", #call, _rc, mesh_err_text(&err, _rc));                                   \
	} while (0)
