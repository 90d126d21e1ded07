/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads what the machine driver lab is asked. Pure. */
#pragma once

#include <jansson.h>

#include "cli/lab/lab.h"

struct lab_request {
	char lab[LAB_NAME_MAX + 1]; /* empty: none is named */
	struct lab_machine machine; /* name, pool and token are only set for create */
	int quota;
	bool ipv6;
};

[[nodiscard]] int lab_request_parse(const json_t *json, bool create, struct lab_request *out, struct mesh_err *err);
