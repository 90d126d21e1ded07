/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/container/container_values.h"

#include <ctype.h>
#include <strings.h>
#include <sys/resource.h>

#include "base/device/device.h"
#include "base/core/mem.h"
#include "control/model/objects/task_spec.h"

size_t md_line_length(const char *text)
{
	size_t n = 0;
	while (text[n] == '\t' || !iscntrl((unsigned char)text[n]))
		n++;
	return n;
}

static const struct md_rlimit rlimits[] = {
	{ "CORE", RLIMIT_CORE },         { "CPU", RLIMIT_CPU },
	{ "DATA", RLIMIT_DATA },         { "FSIZE", RLIMIT_FSIZE },
	{ "LOCKS", RLIMIT_LOCKS },       { "MEMLOCK", RLIMIT_MEMLOCK },
	{ "MSGQUEUE", RLIMIT_MSGQUEUE }, { "NICE", RLIMIT_NICE },
	{ "NOFILE", RLIMIT_NOFILE },     { "NPROC", RLIMIT_NPROC },
	{ "RSS", RLIMIT_RSS },           { "RTPRIO", RLIMIT_RTPRIO },
	{ "RTTIME", RLIMIT_RTTIME },     { "SIGPENDING", RLIMIT_SIGPENDING },
	{ "STACK", RLIMIT_STACK },
};

const struct md_rlimit *md_rlimit_find(const char *name)
{
	for (size_t i = 0; name && i < ARRAY_SIZE(rlimits); i++)
		if (!strcasecmp(name, rlimits[i].name))
			return &rlimits[i];
	return NULL;
}

const char *md_devices(const struct md_task_spec *t)
{
	const char *list = t->container && !t->attachment ? smap_get(&t->container->labels, DEVICE_LABEL) : NULL;
	return list && *list ? list : NULL;
}
