/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The manager's end of a pipe. */
#include "control/rpc/streams/pipe.h"

#include "base/core/mem.h"

struct api_pipe {
	struct rpc_call *stream;
	const struct api_pipe_ops *ops;
	void *arg;
};

static bool on_data(void *arg, const uint8_t *data, size_t n)
{
	struct api_pipe *p = arg;
	mux_consumed(p->stream, n);
	return p->ops->on_data(p->arg, data, n);
}

static void on_room(void *arg)
{
	struct api_pipe *p = arg;
	p->ops->on_room(p->arg);
}

static void on_end(void *arg, int code, const struct mesh_err *err)
{
	CLEAN_FREE struct api_pipe *p = arg;
	p->ops->on_end(p->arg, code, err);
}

struct api_pipe *pipe_open(struct mux *t, const char *node, const struct api_pipe_ops *ops, void *arg)
{
	static const struct rpc_call_ops stream_ops = { on_data, on_room, on_end,
		                                        .lost = "the connection to the container's node was lost" };
	struct wire_call call = { .what = (char *)(uintptr_t)"api" };
	CLEAN_FREE struct api_pipe *p = XNEW(struct api_pipe);
	*p = (struct api_pipe){ mux_open(t, node, &call, RPC_NO_DEADLINE, &stream_ops, p), ops, arg };
	return p->stream ? TAKE(p) : NULL;
}

bool pipe_write(struct api_pipe *p, const void *data, size_t n)
{
	const uint8_t *at = data;
	for (; n > PIPE_CHUNK; at += PIPE_CHUNK, n -= PIPE_CHUNK)
		(void)mux_send(p->stream, at, PIPE_CHUNK, PIPE_CHUNK); /* the last frame tells whether there is room */
	return mux_send(p->stream, at, n, n);
}

void pipe_resume(struct api_pipe *p)
{
	mux_resume(p->stream);
}

void pipe_close(struct api_pipe *p)
{
	rpc_end(p->stream, 0, NULL);
	free(p);
}
