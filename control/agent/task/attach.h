/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: clients of a container's stdio, each on a connection to the shim's attach socket. One that comes before the
 *       shim waits for it, also for that of the container's next run.
 */
#pragma once

#include "control/agent/core/callback.h"

struct agent_attach;
struct agent_attach_ops {
	/* Output in docker's stream format, a terminal's raw. False: stop; agent_attach_resume continues. */
	bool (*on_data)(void *arg, const uint8_t *p, size_t n);
	void (*on_taken)(void *arg); /* after agent_attach_write returned false: write again */
	void (*on_end)(void *arg);   /* once, last; possibly during agent_attach_open */
};
/* ATTACH_LOG: the client reads the output from the log, so unfinished lines are written there at once. */
enum { ATTACH_IN = 1, ATTACH_OUT = 2, ATTACH_ERR = 4, ATTACH_LOG = 8 };
/* If the container has not started yet, the client is connected when it does. */
[[nodiscard]] int agent_attach_open(struct agent *a, const char *container, unsigned wants,
                                    const struct agent_attach_ops *ops, void *arg, struct agent_attach **res,
                                    struct mesh_err *err);
/* Input; n = 0 ends it. False: the bytes are taken, but wait for on_taken before the next. */
bool agent_attach_write(struct agent_attach *at, const void *p, size_t n);
void agent_attach_resume(struct agent_attach *at);
/* No callback follows. Do not call it after on_end. */
void agent_attach_close(struct agent_attach *at);

/* Clients that wait for t's shim: it is ready, connects them; or t has ended without one, ends them. */
void agent_attaches_connect(struct atask *t);
void agent_attaches_end(struct atask *t);
void agent_attaches_drop(struct agent *a);
