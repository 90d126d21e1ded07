/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/ready.h"

#include "base/core/mem.h"
#include "control/model/objects/task.h"

#define INTERVAL_MIN_NS (NS_PER_SEC / 10)
#define INTERVAL_MAX_NS (3600 * NS_PER_SEC)

static bool parse_interval(const char *text, int64_t *ns)
{
	return !duration_parse(text, ns, NULL) && *ns >= INTERVAL_MIN_NS && *ns <= INTERVAL_MAX_NS;
}

int md_ready_validate(const struct str_map *labels, struct mesh_err *err)
{
	const char *command = md_ready_command(labels);
	const char *interval = smap_get(labels, MD_LABEL_READY_INTERVAL);
	int64_t ns;

	if (command && !command[strspn(command, " \t\n")])
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_READY
		                 ": needs a command that exits with 0 while the task takes clients");
	if (interval && !command)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_READY_INTERVAL ": means nothing without " MD_LABEL_READY);
	if (interval && !parse_interval(interval, &ns))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_READY_INTERVAL
		                 ": '%s' is not a duration of 100ms to 1h, such as 500ms",
		                 interval);
	return 0;
}

const char *md_ready_command(const struct str_map *labels)
{
	return smap_get(labels, MD_LABEL_READY);
}

int64_t md_ready_interval_ns(const struct str_map *labels)
{
	const char *interval = smap_get(labels, MD_LABEL_READY_INTERVAL);
	int64_t ns;

	if (interval && parse_interval(interval, &ns))
		return ns;
	return MD_READY_INTERVAL_DEFAULT_NS;
}

bool md_ready_same(const struct str_map *a, const struct str_map *b)
{
	return streq(md_ready_command(a), md_ready_command(b)) && md_ready_interval_ns(a) == md_ready_interval_ns(b);
}

bool md_task_unready(const struct md_task *t)
{
	if (!md_ready_command(&t->service_labels))
		return false;
	return !t->status.readiness || !t->status.readiness->ready;
}
