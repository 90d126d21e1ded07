// SPDX-License-Identifier: GPL-2.0-or-later
#include "control/why/history.h"

#include <sys/param.h>

#include "base/core/mem.h"
#include "base/os/clock.h"

#define ENTRY_MAX 128
#define REFUSALS_KEPT 3

struct clients {
	uint64_t look; /* This look has last seen the service. */
	uint64_t served_ms;
	uint64_t refused, counted_ms;       /* The counter had this value at this time. */
	uint64_t refused_ms[REFUSALS_KEPT]; /* The newest comes first. */
};

void history_fini(struct history *h)
{
	map_fini_with(&h->entries, free);
	map_fini_with(&h->services, free);
	*h = (struct history){ 0 };
}

/* ---- entries ---- */

char *history_accepts(const char *service, uint16_t port)
{
	return xasprintf("%s accepts %u", service, port);
}

char *history_answers(const char *service, uint16_t port)
{
	return xasprintf("%s answers %u", service, port);
}

/* The addresses of a name may change with each lookup. */
char *history_reaches(const char *service, const struct outcome_call *call)
{
	return xasprintf("%s reaches %.80s:%u", service, call->host ?: call->peer, call->port);
}

char *history_had_clients(const char *task)
{
	return xasprintf("%s had clients", task);
}

/* Returns false if the present look has seen all entries. */
static bool forget_oldest(struct history *h)
{
	const char *oldest = NULL;
	uint64_t look = h->looks;

	MAP_FOREACH(&h->entries, e)
		if (*(const uint64_t *)e->value < look) {
			look = *(const uint64_t *)e->value;
			oldest = e->key;
		}
	if (oldest)
		free(map_del(&h->entries, oldest));
	return oldest != NULL;
}

/* Takes entry. */
static void add_entry(struct history *h, char *entry)
{
	CLEAN_FREE char *own = entry;
	if (!map_has(&h->entries, own)) {
		if (h->entries.count >= WHY_HISTORY_MAX && !forget_oldest(h))
			return;
		h->changed = true;
	}
	*MAP_ENSURE(&h->entries, own, uint64_t) = h->looks;
}

void history_text(struct history *h, struct buf *out)
{
	MAP_FOREACH(&h->entries, e)
		buf_printf(out, "%s\n", e->key);
	h->changed = false;
}

void history_read(struct history *h, const char *text)
{
	for (size_t n; *text; text += n + strspn(text + n, "\n")) {
		n = strcspn(text, "\n");
		if (n && n <= ENTRY_MAX)
			add_entry(h, xstrndup(text, n));
	}
	h->looks++;
	h->changed = false;
}

/* ---- looks ---- */

static struct clients *clients_of(struct history *h, const char *service)
{
	struct clients *c = MAP_ENSURE(&h->services, service, struct clients);
	c->look = h->looks;
	return c;
}

void history_remember(struct history *h, const char *service, const struct task_outcomes *o)
{
	LIST_EACH(&o->ports, const struct outcome_port, p)
		if (p->served_ms)
			add_entry(h, history_answers(service, p->port));

	LIST_EACH(&o->calls, const struct outcome_call, call) {
		if (!call->answered_ms || call->kind == OUTCOME_OTHERS)
			continue;

		if (!call->inbound) {
			add_entry(h, history_reaches(service, call));
		} else if (call->kind != OUTCOME_LOCALHOST) {
			add_entry(h, history_accepts(service, call->port));
			add_entry(h, history_had_clients(o->task.s));
		}
	}
}

void history_take_outcomes(struct history *h, const char *service, const struct task_outcomes *o)
{
	struct clients *c = clients_of(h, service);
	LIST_EACH(&o->ports, const struct outcome_port, p)
		c->served_ms = MAX(c->served_ms, p->served_ms);

	history_remember(h, service, o);
}

void history_take_open(struct history *h, const char *service, uint16_t answering_port)
{
	add_entry(h, history_answers(service, answering_port));
}

/* A refusal gets the time of the look before, so that any success since then counts as later. */
void history_take_refusals(struct history *h, const char *service, uint64_t refused, uint64_t now_ms)
{
	struct clients *c = clients_of(h, service);
	uint64_t added = c->counted_ms && refused > c->refused ? refused - c->refused : 0;

	for (uint64_t i = 0; i < MIN(added, REFUSALS_KEPT); i++) {
		memmove(c->refused_ms + 1, c->refused_ms, (REFUSALS_KEPT - 1) * sizeof(*c->refused_ms));
		c->refused_ms[0] = c->counted_ms;
	}
	c->refused = refused;
	c->counted_ms = now_ms;
}

static int64_t age_of(uint64_t at_ms, uint64_t now_ms)
{
	return at_ms ? (int64_t)(MAX(now_ms, at_ms + 1) - at_ms) * NS_PER_MS : 0;
}

void history_report(struct history *h, uint64_t now_ms, struct why_record *out)
{
	MAP_FOREACH(&h->services, e) {
		const struct clients *c = e->value;
		if (c->look != h->looks) {
			free(map_del(&h->services, e->key));
			continue;
		}
		if ((!c->served_ms && !c->refused_ms[0]) || out->clients.n == WHY_REQUESTS_MAX)
			continue;

		struct why_clients *told = LIST_ADD(&out->clients);
		mesh_id_set(told->service.s, e->key);
		told->served_ns = age_of(c->served_ms, now_ms);
		told->refused_ns = age_of(c->refused_ms[0], now_ms);
		told->third_refused_ns = age_of(c->refused_ms[REFUSALS_KEPT - 1], now_ms);
	}

	MAP_FOREACH(&h->entries, e)
		strs_add(&out->history, e->key);
	h->looks++;
}
