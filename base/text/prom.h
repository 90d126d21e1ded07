/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   writes metrics in Prometheus' text format 0.0.4.
 * Use:    call prom_family once for each family, then write all of its samples.
 * Labels: pairs of name and value, ended by PROM_END. A NULL value is written as "". Values are escaped, and invalid
 *         UTF-8 is replaced.
 */
#pragma once

#include "base/core/buf.h"

#define PROM_END ((const char *)NULL)

/* type: "counter", "gauge", "summary". */
void prom_family(struct buf *b, const char *name, const char *type, const char *help);
void prom_u64(struct buf *b, const char *name, uint64_t v, ... /* label, value, ..., PROM_END */);
void prom_f64(struct buf *b, const char *name, double v, ... /* label, value, ..., PROM_END */);

/* How often something took how long: a histogram. */
#define PROM_TIMES 13
struct prom_times {
	uint64_t in[PROM_TIMES + 1]; /* by the limits of prom.c; last: longer than all */
	int64_t sum_ns;
};
void prom_times_add(struct prom_times *t, int64_t ns);
void prom_times(struct buf *b, const char *name, const char *help, const struct prom_times *t);

/* Whole seconds of a time or a duration; 0 for a negative one. */
static inline uint64_t prom_seconds(int64_t ns)
{
	return ns > 0 ? (uint64_t)(ns / 1000000000) : 0;
}
