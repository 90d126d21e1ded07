/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/node/snapshot.h"

#include "base/os/clock.h"

#define QUICK_NS (500 * NS_PER_MS) /* The freeze follows a live pass that took no longer than this. */
#define FEW_BYTES (32 << 20)       /* The freeze also follows a repeated pass that copied less than this. */
#define LIVE_PASSES_MAX 3
#define FREEZES_MAX 3

struct part {
	struct snapshot *s;
	struct volume_job *job;
	struct volume_progress progress;
	char digest[VOLUME_DIGEST_MAX];
};

struct snapshot {
	struct agent *a;
	struct snapshot_spec spec;
	struct freeze *freeze;
	bool may_thaw;
	unsigned live_passes, freezes, frozen;
	int64_t since_ns; /* The pass or the freeze began at this time. */
	int64_t frozen_ns, taken_at;
	size_t running;
	struct part parts[]; /* Each volume has one part. */
};

static void on_part_end(void *arg, int code, const struct mesh_err *err);

static void stop(struct snapshot *s)
{
	for (size_t i = 0; i < s->spec.paths->n; i++)
		if (s->parts[i].job)
			volume_job_cancel(TAKE(s->parts[i].job));
	s->running = 0;

	if (s->freeze)
		s->frozen_ns += clock_mono_ns() - s->since_ns;
	freeze_end(TAKE(s->freeze));
}

static void on_progress(void *arg, const struct volume_progress *p)
{
	struct part *part = arg;
	part->progress = *p;
}

static void on_digest(void *arg, const char *digest)
{
	struct part *part = arg;
	snprintf(part->digest, sizeof(part->digest), "%s", digest);
}

static int start_pass(struct snapshot *s, struct mesh_err *err)
{
	static const struct volume_job_ops ops = {
		.on_progress = on_progress, .on_digest = on_digest, .on_end = on_part_end, .no_input = true
	};
	if (!s->freeze)
		s->since_ns = clock_mono_ns();

	for (size_t i = 0; i < s->spec.paths->n; i++) {
		CLEAN_FREE char *work = xasprintf("%s/%s", s->spec.folder, s->spec.freeze.volumes->v[i]);
		CLEAN_FREE char *settled = s->spec.settled_s ? xasprintf("%d", s->spec.settled_s) : NULL;
		const char *args[] = { "snapshot", s->spec.paths->v[i], work, s->freeze ? "still" : "live", settled,
			               NULL };

		*s->parts[i].digest = '\0';
		s->parts[i].s = s;
		if (volume_job_start(s->a, args, &ops, &s->parts[i], &s->parts[i].job, err)) {
			stop(s);
			return err->code;
		}
		s->running++;
	}
	return 0;
}

/* Files change during a freeze if a task was starting or stopping, so the snapshot is tried again. */
static void end(struct snapshot *s, struct mesh_err err)
{
	stop(s);

	bool retry = err.code == MESH_E_OUT_OF_SEQUENCE && !s->spec.on_step && s->freezes < FREEZES_MAX;
	if (retry && start_pass(s, &err) == 0)
		return;
	s->spec.on_end(s->spec.arg, err.code, &err);
}

static void thaw_if_due(struct snapshot *s)
{
	struct mesh_err err = { 0 };
	if (s->running || !s->may_thaw)
		return;

	err.code = freeze_check(s->freeze, &err);
	end(s, err);
}

static void on_frozen(void *arg, int code, const struct mesh_err *err)
{
	struct snapshot *s = arg;
	struct mesh_err why = *err;
	s->taken_at = clock_wall_ns();

	if (code || start_pass(s, &why))
		end(s, why);
	else if (s->spec.on_step)
		s->spec.on_step(s->spec.arg);
}

static void freeze(struct snapshot *s)
{
	s->freezes++;
	s->since_ns = clock_mono_ns();
	s->freeze = freeze_start(s->a, &s->spec.freeze, on_frozen, s);
	s->frozen = freeze_count(s->freeze);
}

static bool has_caught_up(const struct snapshot *s)
{
	if (clock_mono_ns() - s->since_ns <= QUICK_NS)
		return true;
	if (s->live_passes >= LIVE_PASSES_MAX)
		return true;

	uint64_t copied = 0;
	for (size_t i = 0; i < s->spec.paths->n; i++)
		copied += s->parts[i].progress.sent_bytes;
	return s->live_passes > 1 && copied < FEW_BYTES;
}

static void after_live_pass(struct snapshot *s)
{
	struct mesh_err err = { 0 };
	s->live_passes++;

	if (!has_caught_up(s)) {
		if (start_pass(s, &err))
			end(s, err);
	} else if (s->spec.on_step) {
		s->spec.on_step(s->spec.arg);
	} else {
		freeze(s);
	}
}

static void on_part_end(void *arg, int code, const struct mesh_err *err)
{
	struct part *p = arg;
	struct snapshot *s = p->s;
	p->job = NULL;
	s->running--;

	if (code)
		end(s, *err);
	else if (s->freeze)
		thaw_if_due(s);
	else if (!s->running)
		after_live_pass(s);
}

void snapshot_proceed(struct snapshot *s)
{
	if (!s->freeze) {
		freeze(s);
		return;
	}

	s->may_thaw = true;
	thaw_if_due(s);
}

int snapshot_start(struct agent *a, const struct snapshot_spec *spec, struct snapshot **out, struct mesh_err *err)
{
	CLEAN_FREE struct snapshot *s = xcalloc(1, sizeof(*s) + spec->paths->n * sizeof(*s->parts));
	*s = (struct snapshot){ .a = a, .spec = *spec, .may_thaw = !spec->on_step };
	if (start_pass(s, err))
		return err->code;

	*out = TAKE(s);
	return 0;
}

struct volume_backup_facts snapshot_facts(const struct snapshot *s)
{
	struct volume_backup_facts f = { .frozen = s->frozen, .frozen_ns = s->frozen_ns };
	for (size_t i = 0; i < s->spec.paths->n; i++)
		f.bytes += s->parts[i].progress.total_bytes;
	if (s->spec.paths->n == 1)
		memcpy(f.digest, s->parts[0].digest, sizeof(f.digest));
	return f;
}

int64_t snapshot_time(const struct snapshot *s)
{
	return s->taken_at;
}

void snapshot_free(struct snapshot *s)
{
	if (s)
		stop(s);
	free(s);
}
