/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: addresses from text, which must be valid. */
#pragma once

#include "base/net/ip_addr.h"
#include "tests/support/test.h"

static inline struct ip_addr ip_of(const char *text)
{
	struct ip_addr ip;

	assert_int_equal(ip_addr_parse(text, &ip, NULL), 0);
	return ip;
}
