/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: says which way the packets of a measurement took, and what may make an overlay slower than its link. Pure. */
#pragma once

#include "control/features/bench/messages.h"

/* By how much the sender's counters have grown during the streams of a path. They count its other traffic too. */
struct bench_evidence {
	uint64_t bytes;               /* that the receiver has counted */
	uint64_t shortcut, tunnelled; /* packets */
	uint64_t translated_sockets;
};
enum bench_way bench_way_of(enum bench_path_kind kind, const struct bench_evidence *e);
enum bench_translation bench_translation_of(enum bench_path_kind kind, const struct bench_evidence *e);

/* Adds the texts of the paths, the gap and its causes. listens: the receiver has opened the port on the bare link. */
void bench_explain(struct bench_result *r, bool listens);
