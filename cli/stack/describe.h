/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: writes a stack file from the specs of services. It leaves out what a file cannot say. Pure. */
#pragma once

#include <jansson.h>

#include "base/core/buf.h"

/* specs: {name: spec}, as from merge_specs. networks: the API's list. */
void stack_describe(const char *stack, const json_t *specs, const json_t *networks, struct buf *out);
/* The key in the stack's file of an object with this name. It points into name. */
const char *stack_key(const char *stack, const char *name);
