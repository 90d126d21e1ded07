/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: values in the spec of a container that the manager checks and the agent uses. Pure. */
#pragma once

#include <stddef.h>

/*
 * How much of a user's text goes into a line of the container's files: up to a control character other than the tab.
 * The API refuses longer texts. Those that it accepted earlier, and values of placeholders, are cut.
 */
size_t md_line_length(const char *text);

struct md_rlimit {
	const char *name; /* "NOFILE" */
	int resource;
};
/* name: of a ulimit, "nofile"; may be NULL. NULL: there is none of that name. */
const struct md_rlimit *md_rlimit_find(const char *name);

struct md_task_spec;
/* The value of DEVICE_LABEL (base/device/device.h) in the template of a service; NULL: it asks for no device. */
const char *md_devices(const struct md_task_spec *t);
