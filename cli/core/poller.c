/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/poller.h"

#include <stdckdint.h>
#include <time.h>

/* A request after a failure may cost a new login by ssh. */
#define FAILING_INTERVAL_NS NS_PER_SEC

int64_t poller_deadline(int64_t timeout_ns)
{
	int64_t end_ns;

	return ckd_add(&end_ns, clock_mono_ns(), timeout_ns) ? INT64_MAX : end_ns;
}

void poller_sleep(const struct poller *p)
{
	int64_t ns = p->interval_ns;

	if (p->failing_since_ns && ns < FAILING_INTERVAL_NS)
		ns = FAILING_INTERVAL_NS;

	const struct timespec duration = { ns / NS_PER_SEC, ns % NS_PER_SEC };
	(void)nanosleep(&duration, NULL); /* After a signal, the loop checks what its handler has set. */
}

bool poller_expired(const struct poller *p)
{
	return p->deadline_ns && clock_mono_ns() >= p->deadline_ns;
}

bool poller_retries(struct poller *p, int rc, struct mesh_err *err)
{
	if (rc >= 0 || rc == MESH_E_NOT_FOUND) {
		p->answered = true;
		p->failing_since_ns = 0;
		return false;
	}
	if (rc == MESH_E_TLS || (p->needs_first_answer && !p->answered))
		return false;

	int64_t now_ns = clock_mono_ns();
	int64_t patience_ns = p->patience_ns ?: POLLER_PATIENCE_NS;
	if (!p->failing_since_ns)
		p->failing_since_ns = now_ns;
	if (now_ns - p->failing_since_ns > patience_ns || poller_expired(p))
		return false;

	if (err)
		*err = (struct mesh_err){ 0 };
	return true;
}
