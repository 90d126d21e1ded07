/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the C library's struct tcp_info lacks. */
#pragma once

#include <stdint.h>

/* The segments that a TCP socket has received; 0: its connection has ended. */
uint32_t tcp_segments_in(int fd);
