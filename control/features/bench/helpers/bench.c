/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/bench/helpers/bench.h"

#include <errno.h>
#include <sched.h>
#include <unistd.h>

#include "base/os/channel.h"
#include "base/os/confine.h"

static bool receive(struct bench_request *out)
{
	return channel_receive(CHANNEL_FD, out, sizeof(*out), NULL) == sizeof(*out);
}

/* result: a figure, or -errno. */
static bool answer(int64_t result)
{
	struct bench_answer a = { 0 };
	if (result < 0)
		a.error = (uint64_t)-result;
	else
		a.value = (uint64_t)result;
	return !channel_send(CHANNEL_FD, &a, sizeof(a), NULL, 0);
}

static void give_up_root(void)
{
	static const struct confine_only internet[] = { { "socket", 0, AF_INET }, { "socket", 0, AF_INET6 }, { 0 } };
	confine(&(struct confine){ .name = BENCH_PROGRAM,
	                           .user = CONFINE_BENCH,
	                           .calls = "accept4 bind connect getsockname listen setsockopt",
	                           .only = internet,
	                           .threads = true });
}

int bench_main(void)
{
	struct bench_request request;

	alarm(BENCH_LIFE_S);
	if (!receive(&request))
		return 1;
	int rc = request.verb == BENCH_OPEN_APART && unshare(CLONE_NEWNET) ? -errno : 0;
	give_up_root();
	if (!answer(rc) || rc)
		return 1;

	while (receive(&request))
		if (!answer(request.verb == BENCH_LISTEN ? bench_listen(&request) : bench_measure(&request)))
			return 1;
	return 0;
}
