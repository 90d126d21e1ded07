/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: which labels of a service name secrets. meshctl gives these their versions, and managers keep them. */
#pragma once

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"

/* Is the value of this label a list of names of secrets, with commas between them? */
static inline bool spec_label_names_secrets(const char *key)
{
	return md_http_label_is(key, "certificate") || md_http_label_is(key, DOOR_AUTH_BASIC) ||
	       md_http_label_is(key, DOOR_BACKEND_ROOT) || md_http_label_is(key, DOOR_AUTH_CLIENT);
}
