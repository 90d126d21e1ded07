/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/last_work.h"

#include "base/os/log.h"
#include "control/agent/plugin/plugins.h"
#include "control/features/volumes/transfer/transfer.h"

static bool unmounts(const struct meshd *m)
{
	return plugins_unmounting(m->agent);
}

static void begin_last_passes(struct meshd *m)
{
	transfers_last_passes_begin(m->transfers);
}

static bool last_passes_run(const struct meshd *m)
{
	return transfers_last_passes_run(m->transfers);
}

/* All begin at once. The node may be in no cluster, or have no manager. */
static const struct last_work {
	const char *name;
	void (*begin)(struct meshd *m); /* nullable */
	bool (*goes_on)(const struct meshd *m);
	int64_t max_ms;
} table[] = {
	{ "unmounting the volumes of plugins", NULL, unmounts, 60000 },
	{ "the last passes of standbys", begin_last_passes, last_passes_run, TRANSFER_LAST_PASS_MS },
};

void last_work_begin(struct meshd *m)
{
	for (size_t i = 0; i < ARRAY_SIZE(table); i++)
		if (table[i].begin)
			table[i].begin(m);
}

bool last_work_goes_on(const struct meshd *m, int64_t ms)
{
	for (size_t i = 0; i < ARRAY_SIZE(table); i++)
		if (ms < table[i].max_ms && table[i].goes_on(m))
			return true;
	return false;
}

void last_work_end(const struct meshd *m)
{
	for (size_t i = 0; i < ARRAY_SIZE(table); i++)
		if (table[i].goes_on(m))
			log_warn("the machine shuts down with work left undone work=\"%s\"", table[i].name);
}
