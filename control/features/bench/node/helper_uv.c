/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/bench/node/helper.h"

#include <errno.h>

#include "base/core/mem.h"
#include "base/os/confined.h"
#include "control/loop/handle_uv.h"

struct bench_helper {
	struct confined process;
	uv_poll_t poll;
	bool asked;
	bench_answer_fn on_answer;
	void *arg;
};

static void on_readable(uv_poll_t *poll, int status, int)
{
	struct bench_helper *h = CONTAINER_OF(poll, struct bench_helper, poll);
	struct bench_answer message, answer;

	ssize_t n = status ? status : channel_receive(h->process.channel, &message, sizeof(message), NULL);
	if (n == -EAGAIN)
		return;

	bool valid = h->asked && n > 0 && bench_answer_decode(&message, (size_t)n, &answer);
	h->asked = false;
	h->on_answer(h->arg, valid ? &answer : NULL);
}

int bench_helper_start(uv_loop_t *loop, bench_answer_fn on_answer, void *arg, struct bench_helper **out)
{
	CLEAN_FREE struct bench_helper *h = XNEW(struct bench_helper);
	*h = (struct bench_helper){ .on_answer = on_answer, .arg = arg };

	int rc = confined_start(&h->process, CONFINED_SHIM, BENCH_PROGRAM, NULL, 0);
	if (rc)
		return rc;
	rc = uv_poll_init(loop, &h->poll, h->process.channel);
	if (rc) {
		confined_stop(&h->process);
		return rc;
	}

	(void)uv_poll_start(&h->poll, UV_READABLE, on_readable); /* nobody else polls the channel */
	*out = TAKE(h);
	return 0;
}

void bench_helper_ask(struct bench_helper *h, const struct bench_request *request)
{
	h->asked = true;
	if (channel_send(h->process.channel, request, sizeof(*request), NULL, 0))
		(void)kill(h->process.pid, SIGKILL); /* the end of its channel tells the owner */
}

pid_t bench_helper_pid(const struct bench_helper *h)
{
	return h->process.pid;
}

void bench_helper_close(struct bench_helper *h)
{
	if (!h)
		return;
	handle_close_free(&h->poll, h);
	confined_stop(&h->process);
}
