// SPDX-License-Identifier: GPL-2.0-or-later
/* Tells a firewall that has closed a way from one that has always kept strangers out. */
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "control/meshd/node/meshd.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/seen.h"
#include "control/model/routes/state.h"

#define FILE_NAME "seen-open"
#define WATCH_PAUSE_NS (35 * NS_PER_SEC) /* The watch gets a new probe in every second round. */
#define PAUSE_NS (10 * NS_PER_SEC)       /* The dashboard and commands that wait ask more often than this. */
#define QUIET_NS (60 * NS_PER_SEC)       /* Open connections go on for a while after a port was closed. */
#define ADMITTED_NS (600 * NS_PER_SEC)   /* A client that is served so long after that is one that the rules admit. */

/* The file has a letter for each way that was open, and one if the front door has served a client. */
static const char letters[PROBED_WAY_MAX] = { [WAY_HTTP] = 'h', [WAY_HTTPS] = 's', [WAY_OUT] = 'o' };
#define SERVED 'c'

static char *path_of(const struct meshd *m)
{
	return xasprintf("%s/" FILE_NAME, m->opt->state);
}

/* The owner may remove the file, so it is read each time. */
static void read_marks(const struct meshd *m, struct buf *out)
{
	CLEAN_FREE char *path = path_of(m);
	if (fs_read(path, PROBED_WAY_MAX + 1, out, NULL))
		buf_clear(out);
}

static void set_mark(const struct meshd *m, char letter, bool on)
{
	CLEAN_BUF struct buf marks = { 0 };
	read_marks(m, &marks);
	if ((strchr(buf_str(&marks), letter) != NULL) == on)
		return;

	CLEAN_BUF struct buf changed = { 0 };
	for (const char *p = buf_str(&marks); *p; p++)
		if (*p != letter)
			buf_put(&changed, p, 1);
	if (on)
		buf_put(&changed, &letter, 1);

	CLEAN_FREE char *path = path_of(m);
	(void)fs_write(path, buf_str(&changed), changed.len, 0600, FS_CACHED, NULL); /* The next probe tries again. */
}

static bool has_routes(const struct meshd *m)
{
	return node_routes(&m->parts)->routes.count > 0;
}

/* The leader asks about each new service, so a node learns whether its front door is open without a user's question. */
bool seen_wants_probe(const struct meshd *m, bool faults, bool brief)
{
	if (!m->seen->probed_at)
		return faults || has_routes(m);
	return faults && clock_mono_ns() - m->seen->probed_at >= (brief ? WATCH_PAUSE_NS : PAUSE_NS);
}

void seen_take_probe(struct meshd *m, struct closed_way *found)
{
	struct dp_machine k;
	bool tried_out = network_machine(m->network, &k) && k.leaves[0];
	m->seen->probed_at = clock_mono_ns();
	if (!found)
		return;

	for (size_t i = 0; i < PROBED_WAY_MAX; i++) {
		struct closed_way *w = &m->seen->ways[i];
		int64_t since = w->since ?: m->seen->probed_at;
		free(w->text);
		free(w->mend);
		*w = found[i];
		found[i] = (struct closed_way){ 0 };

		if (w->text)
			w->since = since;
		else if (i != WAY_OUT || tried_out)
			set_mark(m, letters[i], true);
	}
}

/* The name of a caller between tasks begins with "@". */
void seen_take_requests(struct meshd *m, const struct why_record *r)
{
	int64_t now = clock_mono_ns();
	int64_t before = m->seen->served_at;

	LIST_EACH(&r->requests, const struct why_requests, x)
		if (x->served_ns && *x->name != '@')
			m->seen->served_at = MAX(m->seen->served_at, now - x->served_ns);
	if (m->seen->served_at > before + NS_PER_SEC)
		set_mark(m, SERVED, true);
}

static bool keeps_clients_out(struct meshd *m, enum probed_way way, const char *marks)
{
	int64_t since = m->seen->ways[way].since;
	int64_t served_at = m->seen->served_at;
	if (!has_routes(m) || !strchr(marks, SERVED))
		return false;

	if (served_at > since + ADMITTED_NS) {
		set_mark(m, letters[way], false);
		return false;
	}
	return served_at < since || clock_mono_ns() - served_at > QUIET_NS;
}

static void report(const struct meshd *m, enum probed_way way, enum finding_code code, struct findings *out)
{
	const struct closed_way *w = &m->seen->ways[way];
	CLEAN_FREE char *path = path_of(m);
	struct finding *f = finding_add(out, FINDING_ERROR, code, NULL, NULL, "%s", w->text);
	finding_mend(f, "%s. Or, if it is to stay closed, let the node forget that it was open: rm %s", w->mend, path);
}

void seen_report_closed(struct meshd *m, struct findings *out)
{
	CLEAN_BUF struct buf marks = { 0 };
	bool told_door = false;

	for (enum probed_way way = 0; way < PROBED_WAY_MAX; way++) {
		if (!m->seen->ways[way].since)
			continue;

		buf_clear(&marks);
		read_marks(m, &marks);
		if (!strchr(buf_str(&marks), letters[way]))
			continue;

		if (way == WAY_OUT) {
			report(m, way, FOUND_WAY_OUT, out);
		} else if (!told_door && keeps_clients_out(m, way, buf_str(&marks))) {
			report(m, way, FOUND_DOOR_FIREWALL, out);
			told_door = true;
		}
	}
}
