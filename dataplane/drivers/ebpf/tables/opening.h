// SPDX-License-Identifier: GPL-2.0-or-later
/* Role: what growth.c needs of opening.c. A table is given by its number, and may be an overflow. */
#pragma once

#include "dataplane/drivers/ebpf/internal.h"

/* The size of an optional table until its feature is configured. */
#define UNUSED_SIZE 256

unsigned opening_cpus(void);
bool opening_may_overflow(unsigned t);
/* A table that is in use begins with this size, and does not shrink below it. */
uint32_t opening_first_size(const struct ebpf *e, unsigned t);
uint32_t opening_entry_bytes(const struct ebpf *e, unsigned t);
void opening_set_flows_size(struct ebpf *e, uint32_t size);
/* Lets the programs use a table that is open. */
void opening_publish(struct ebpf *e, unsigned t);
