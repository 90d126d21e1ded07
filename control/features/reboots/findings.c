/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/reboots/findings.h"

#include "base/core/mem.h"
#include "control/features/reboots/conditions.h"
#include "control/features/reboots/window.h"
#include "control/model/calendar/zone.h"
#include "control/model/objects/cluster.h"
#include "control/model/wire/reboot.h"

#define REBOOT_NOW "meshctl node reboot --all --if-required"
#define DAY_NS (86400 * NS_PER_SEC)
/* Replaced libraries are a warning after these times. Every window opens within a week. */
#define UNPLANNED_NS (3 * DAY_NS)
#define PLANNED_NS (8 * DAY_NS)

static const char *window_of(const struct store *s)
{
	const struct md_cluster *c = store_cluster(s);
	return c ? smap_get(&c->spec.labels, MD_LABEL_REBOOT_WINDOW) : NULL;
}

/* ---- the window ---- */

/* Returns why no window can reboot the node, or NULL. The caller frees the text. */
static char *lasting_refusal(const struct store *s, const struct md_node *n)
{
	char *why = reboot_refusal(s, n);
	if (!why && n->description.no_unit)
		why = xstrdup(WIRE_REBOOT_NO_UNIT);
	return why;
}

static void assess_zone(const char *window, struct findings *out)
{
	struct reboot_window w;
	struct zone *z = NULL;
	struct mesh_err err = { 0 };
	if (reboot_window_parse(window, &w, &err) || zone_load(w.zone, &z, &err))
		finding_add(out, FINDING_WARNING, FOUND_REBOOT, NULL, "install the package tzdata on every manager",
		            "the reboot window never opens while this manager leads: %s", err.msg);
	else
		zone_free(z);
}

void reboots_assess_window(const struct store *s, struct findings *out)
{
	if (!window_of(s))
		return;
	assess_zone(window_of(s), out);

	struct str_map nodes_by_reason = { 0 };
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		CLEAN_FREE char *why = lasting_refusal(s, n);
		if (!why)
			continue;

		const char *others = smap_get(&nodes_by_reason, why);
		CLEAN_FREE char *names =
			others ? xasprintf("%s, %s", others, md_node_name(n)) : xstrdup(md_node_name(n));
		smap_set(&nodes_by_reason, why, names);
	}

	LIST_EACH(&nodes_by_reason, const struct str_pair, p)
		finding_add(out, FINDING_WARNING, FOUND_REBOOT, NULL,
		            "mend that, or turn the window off: meshctl swarm update --reboot-window off",
		            "the reboot window can never reboot %s: %s", p->value, p->key);
	smap_clear(&nodes_by_reason);
}

/* ---- a node ---- */

/* Returns why the node needs a reboot. The caller frees the text. */
static char *need_of(const struct md_node *n)
{
	if (!n->description.replaced.n)
		return xstrdup("it needs a reboot");

	CLEAN_BUF struct buf list = { 0 };
	strs_put(&list, &n->description.replaced, ", ");
	return xasprintf("it needs a reboot, because replaced libraries are still in use (%s)", buf_str(&list));
}

static bool libraries_are_overdue(const struct store *s, const struct md_node *n, int64_t now)
{
	int64_t patience = window_of(s) ? PLANNED_NS : UNPLANNED_NS;
	return n->description.replaced.n && now - n->description.replaced_at > patience;
}

/* A refusal that lasts has the window's own warning, so it is only a note here. */
static void assess_need(const struct store *s, const struct md_node *n, int64_t now, struct findings *out)
{
	const char *name = md_node_name(n);
	const char *missed = n->reboot && window_of(s) ? n->reboot->missed : NULL;
	if (reboot_was_refused(n))
		missed = n->reboot->message;

	CLEAN_FREE char *need = need_of(n);
	CLEAN_FREE char *refusal = lasting_refusal(s, n);
	if (missed && !refusal) {
		finding_add(out, FINDING_WARNING, FOUND_REBOOT, name,
		            "mend that, and wait for the next window or run: " REBOOT_NOW,
		            "%s, but the last window has not rebooted it: %s", need, missed);
		return;
	}

	bool overdue = libraries_are_overdue(s, n, now) || (missed && n->description.replaced.n);
	int severity = overdue ? FINDING_WARNING : FINDING_INFO;
	finding_add(out, severity, FOUND_REBOOT, name, refusal ?: REBOOT_NOW, "%s", need);
}

static void assess_node(const struct store *s, const struct md_node *n, int64_t now, struct findings *out)
{
	const char *name = md_node_name(n);
	const struct md_reboot *r = n->reboot;
	if (r && r->state == MD_REBOOT_FAILED && !reboot_was_refused(n)) {
		finding_add(out, FINDING_WARNING, FOUND_REBOOT, name,
		            "mend that, and reboot the others again; or end this warning: meshctl node reboot --cancel",
		            "its reboot has failed, so no machine reboots by itself: %s", r->message ?: "");
		return;
	}

	bool queued = r && !md_reboot_ended(r);
	if (queued)
		finding_add(out, FINDING_INFO, FOUND_REBOOT, name, NULL, "the leader reboots it: %s",
		            r->message ?: md_reboot_state_names.names[r->state]);

	/* A warning lasts while the next window tries again. */
	bool warned = queued && (r->missed || libraries_are_overdue(s, n, now));
	if (md_node_needs_reboot(n) && (!queued || warned))
		assess_need(s, n, now, out);
}

void reboots_assess(const struct store *s, int64_t now, struct findings *out)
{
	reboots_assess_window(s, out);
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		assess_node(s, n, now, out);
}
