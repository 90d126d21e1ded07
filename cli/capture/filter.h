/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   compiles a filter of tcpdump with libpcap. meshctl does that, so no daemon parses the text.
 * Blocks: while it looks up the host names in the text.
 */
#pragma once

#include "base/core/buf.h"

/* Appends classic BPF for Ethernet frames, in little endian. This machine's kernel has accepted it. */
[[nodiscard]] int capture_filter_compile(const char *text, struct buf *out, struct mesh_err *err);
