/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: parameters from bench/packet to the wrapper for the next packets. */
#pragma once

#include <linux/types.h>

#define WRAP_WORDS 8        /* in a frame of 64 bytes */
#define WRAP_OUTER_WORDS 14 /* in a frame with outer headers */

/* Which end of the connection differs from flow to flow. */
enum wrap_vary { WRAP_NOTHING, WRAP_SRC, WRAP_DST };

struct wrap {
	__u64 frame[2 * WRAP_WORDS];
	__u32 n;
	__u32 flow_mask; /* flows - 1 */
	__u32 vary;      /* enum wrap_vary */
	__u32 ports;     /* number of destination ports to use in turn; 0: only the frame's */
	__u32 first_port;
	__u32 len; /* of the frame; the wrapper undoes what the program added or removed */
	__u32 at;  /* offset of the inner frame: 0, or after the outer headers */
	__u32 pad;
};
