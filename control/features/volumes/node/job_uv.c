/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <inttypes.h>
#include <stdio.h>

#include "control/agent/core/work.h"
#include "control/agent/volume/volume.h"
#include "control/features/volumes/node/copy_int.h"
#include "control/process/child_uv.h"

struct volume_job {
	struct agent *a;
	const struct volume_job_ops *ops;
	void *arg;
	struct child *child;
	char error[700];
};

static const struct volume_job_ops no_ops;

static int code_of(int status)
{
	switch (status) {
	case 0:
		return 0;
	case VOLUME_EXIT_CHANGED:
		return MESH_E_OUT_OF_SEQUENCE;
	case VOLUME_EXIT_FULL:
		return MESH_E_EXHAUSTED;
	case VOLUME_EXIT_INVALID:
		return MESH_E_INVALID;
	case VOLUME_EXIT_CUT:
		return MESH_E_CLOSED;
	case VOLUME_EXIT_LATE:
		return MESH_E_TIMEOUT;
	default:
		return MESH_E_RUNTIME;
	}
}

static void on_done(void *arg, int status, struct buf *, struct buf *)
{
	CLEAN_FREE struct volume_job *j = arg;
	struct mesh_err err = { 0 };

	if (status == UV_ECANCELED) {
		(void)mesh_fail(&err, MESH_E_CLOSED, "the node's daemon stops");
		volumes_sweep_soon(j->a); /* The program may have written into a folder while that was deleted. */
	} else if (status == UV_ETIMEDOUT) {
		(void)mesh_fail(&err, MESH_E_TIMEOUT, "the volume's disk or share does not answer");
	} else if (status && *j->error) {
		(void)mesh_fail(&err, code_of(status), "%s", j->error);
	} else if (status) {
		(void)mesh_fail(&err, code_of(status), VOLUME_PROGRAM " ended with status %d", status);
	}

	if (j->ops->on_end)
		j->ops->on_end(j->arg, err.code, &err);
	agent_unpend(j->a);
}

static bool parse_progress(const char *line, struct volume_progress *p)
{
	return sscanf(line, "progress %" SCNu64 " %" SCNu64 " %" SCNu64, &p->done_bytes, &p->total_bytes,
	              &p->sent_bytes) == 3;
}

static void on_line(void *arg, const char *line)
{
	struct volume_job *j = arg;
	struct volume_progress p;

	if (starts_with(line, "error ") && !*j->error)
		snprintf(j->error, sizeof(j->error), "%s", line + strlen("error "));
	else if (j->ops->on_digest && starts_with(line, "digest "))
		j->ops->on_digest(j->arg, line + strlen("digest "));
	else if (j->ops->on_progress && parse_progress(line, &p))
		j->ops->on_progress(j->arg, &p);
}

static bool on_out(void *arg, const uint8_t *p, size_t n)
{
	struct volume_job *j = arg;
	if (!j->ops->on_data)
		return true;
	return j->ops->on_data(j->arg, p, n);
}

static void on_written(void *arg, size_t n)
{
	struct volume_job *j = arg;
	if (j->ops->on_written)
		j->ops->on_written(j->arg, n);
}

void volume_job_resume(struct volume_job *j)
{
	child_resume(j->child);
}

void volume_job_write(struct volume_job *j, const void *p, size_t n)
{
	(void)child_write(j->child, p, n); /* Callers limit the queue by on_written. */
}

void volume_job_cancel(struct volume_job *j)
{
	j->ops = &no_ops;
	child_cancel(j->child);
}

void volume_job_dismiss(struct volume_job *j, const char *last)
{
	j->ops = &no_ops;
	volume_job_write(j, last, strlen(last));
	volume_job_write(j, NULL, 0);
}

int volume_job_start(struct agent *a, const char *const *args, const struct volume_job_ops *ops, void *arg,
                     struct volume_job **out, struct mesh_err *err)
{
	if (a->closing)
		return mesh_fail(err, MESH_E_CLOSED, "the node's daemon stops");

	size_t n = 0;
	while (args[n])
		n++;
	CLEAN_FREE const char **argv = xcalloc(n + 2, sizeof(*argv));
	argv[0] = VOLUME_PROGRAM;
	memcpy(argv + 1, args, n * sizeof(*argv));

	CLEAN_FREE struct volume_job *j = XNEW(struct volume_job);
	*j = (struct volume_job){ .a = a, .ops = ops, .arg = arg };
	const struct child_spec spec = {
		{ a->shim, argv },  .owner = a,         .input = !ops->no_input,
		.on_out = on_out,   .on_line = on_line, .on_written = on_written,
		.on_done = on_done, .arg = j,           .stall_ms = ops->no_input ? CHILD_STALL_MS : 0,
		.bulk = true,
	};
	int rc = child_start(a->loop, &spec, &j->child);
	if (rc)
		return mesh_fail(err, rc, "%s", a->shim);

	a->pending++;
	*out = TAKE(j);
	return 0;
}
