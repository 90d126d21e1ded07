/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/needs.h"

#include "base/mem.h"
#include "control/meshd/worker/session.h"

#define LIMIT_MS 5000 /* enough for an election */
#define AGAIN_MS 250

struct needs {
	struct meshd *m;
	api_needs_done done; /* NULL: called or cancelled */
	void *arg;
	uv_timer_t timer;
	uint64_t until;
	bool asking, closed;
};

static void free_when_done(struct needs *n)
{
	if (n->closed && !n->asking)
		free(n);
}

static void on_closed(uv_handle_t *h)
{
	struct needs *n = CONTAINER_OF((uv_timer_t *)h, struct needs, timer);
	n->closed = true;
	free_when_done(n);
}

void needs_cancel(struct needs *n)
{
	n->done = NULL;
	uv_close((uv_handle_t *)&n->timer, on_closed);
}

static void end(struct needs *n, const struct wire_needs *answer)
{
	api_needs_done done = n->done;
	needs_cancel(n);
	done(n->arg, answer);
}

static void on_found(void *arg, const struct wire_found *f)
{
	struct needs *n = arg;
	n->asking = false;
	if (!n->done)
		free_when_done(n);
	else if (f->needs)
		end(n, f->needs);
}

static void on_timer(uv_timer_t *t)
{
	struct needs *n = CONTAINER_OF(t, struct needs, timer);
	if (n->m->stopping || uv_now(t->loop) > n->until)
		end(n, NULL);
	else if (!n->asking && n->m->session)
		n->asking = session_find(n->m->session, NULL, on_found, n);
}

struct needs *needs_ask(struct meshd *m, api_needs_done done, void *arg)
{
	struct needs *n = XNEW(struct needs);
	*n = (struct needs){ .m = m, .done = done, .arg = arg, .until = uv_now(m->loop) + LIMIT_MS };
	(void)uv_timer_init(m->loop, &n->timer); /* cannot fail */
	uv_timer_start(&n->timer, on_timer, 0, AGAIN_MS);
	return n;
}
