/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The first byte selects: a webhook's request, the messages of mesh-webhooks, or one of mesh-metrics. */
#include "control/api/common/handler.h"
#include "control/features/door/helpers/webhooks/request.c"
#include "control/features/door/node/webhooks.h"
#include "control/meshd/scrape.h"

static unsigned long accepted;

/* The seeds "signed-*" have the secret of "blog". GitLab's token stays right when the body changes. */
static const char *secret_of(void *, const char *stack)
{
	if (starts_with(stack, "blog"))
		return "sesame";
	return streq(stack, "shop") ? "no input knows this" : NULL;
}

static bool pushed(void *, const char *stack)
{
	if (!starts_with(stack, "blog"))
		abort();
	accepted++;
	return streq(stack, "blog");
}

static struct api api = { .ops = &(const struct api_ops){ .webhook_secret = secret_of, .pushed = pushed } };

/* The daemon takes and answers each question that an honest process makes. */
static void request(const uint8_t *p, size_t n)
{
	struct webhook_request r = { 0 };
	struct webhook_question q;
	struct door_push push = { 0 };
	CLEAN_BUF struct buf answer = { 0 };
	unsigned status = 0;
	for (size_t at = 0; at < n && !status; at += 7)
		status = webhook_request_feed(&r, (const char *)p + at, n - at < 7 ? n - at : 7, &q);
	if (status == 200 &&
	    (door_push_take(&push, &api, &q, sizeof(q), &answer) ||
	     (r.body.len && door_push_take(&push, &api, r.body.data, r.body.len, &answer)) || !answer.len))
		abort();
	webhook_request_fini(&r);
}

/* Each message has its length before it. */
static void pushes(const uint8_t *p, size_t n)
{
	struct door_push push = { 0 };
	CLEAN_BUF struct buf answer = { 0 };
	struct rd in = rd_of(p, n);
	const uint8_t *message;
	for (size_t len; (len = rd_u16(&in)) && (message = rd_bytes(&in, len));) {
		CLEAN_FREE void *exact = xmemdup(message, len);
		if (door_push_take(&push, &api, exact, len, &answer))
			door_push_fini(&push);
		if (push.body.len > WEBHOOK_BODY_MAX || push.body.len > push.question.body_bytes)
			abort();
	}
	door_push_fini(&push);
}

static void metrics(void *, struct buf *out)
{
	buf_puts(out, "mesh_up 1\n");
}

static bool health(void *, unsigned port, struct buf *)
{
	return port % 2;
}

static void question(const uint8_t *p, size_t n)
{
	CLEAN_BUF struct buf answer = { 0 };
	const char *fault = scrape_answer(&(struct scrape_ops){ metrics, health }, NULL, p, n, &answer);
	if (!fault == !answer.len || (!fault && n != sizeof(struct metrics_question)))
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	if (n)
		(p[0] % 3 == 0 ? request : p[0] % 3 == 1 ? pushes : question)(p + 1, n - 1);
	return 0;
}
