/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/pool/progress.h"

#include "base/os/clock.h"
#include "cli/core/poller.h"
#include "cli/core/screen.h"

#define POLL_NS (200 * NS_PER_MS)

const json_t *pool_machine(const json_t *pool, const char *name)
{
	EACH(m, jo(pool, "Machines"))
		if (streq(js(m, "Instance.Name"), name))
			return m;
	return NULL;
}

static void show(struct screen *screen, const json_t *pool, const char *only)
{
	EACH(m, jo(pool, "Machines")) {
		bool explain =
			*js(m, "Reason") && (ji(m, "Failures") || *js(m, "Removal")) && !streq(js(m, "State"), "ready");
		CLEAN_FREE char *text =
			explain ? xasprintf("%s: %s", js(m, "State"), js(m, "Reason")) : xstrdup(js(m, "State"));
		if (!only || streq(only, js(m, "Instance.Name")))
			screen_line(screen, js(m, "Instance.Name"), text);
	}
	VEC_EACH(&screen->lines, const struct screen_row, row)
		if (!pool_machine(pool, row->id))
			screen_line(screen, row->id,
			            streq(row->text, "creating") || streq(row->text, "refused") ? "refused"
			                                                                        : "removed");
}

int pool_progress(struct cli *c, const char *name, const char *machine, pool_done_fn done, struct mesh_err *err)
{
	CLEAN_FREE char *escaped = url_dup(name);
	struct screen screen = { .tty = isatty(STDOUT_FILENO) };
	struct poller poller = { .interval_ns = POLL_NS };
	int rc;

	for (;; poller_sleep(&poller)) {
		JSON_CLEAN pool = NULL;
		rc = api_get(c, &pool, err, POOLS "/%s", escaped);
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc && rc != MESH_E_NOT_FOUND)
			break;
		show(&screen, pool, machine);
		if ((rc = done(pool, machine, err)) <= 0)
			break;
	}
	screen_free(&screen);
	return rc;
}
