/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/sizes.h"

#include <inttypes.h>
#include <sys/param.h>

#include "control/manager/dispatcher/task_size.h"
#include "control/manager/store/size.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"

constexpr uint64_t REPLICAS_MAX = 1'000'000;
/* One command must hold the service with its history, an old task and a new one. So it has each spec twice. */
constexpr size_t SPEC_BYTES_MAX = (STORE_COMMAND_BYTES_MAX - (512 << 10)) / 2;
/* A task has its addresses and its status besides the spec. */
constexpr size_t WITH_FILES_BYTES_MAX = TASK_MESSAGE_BYTES_MAX - (12 << 10);
/* Each task has a copy of the spec, in the memory of every manager. */
constexpr uint64_t ALL_TASKS_BYTES_MAX = UINT64_C(1) << 30;

struct sizes {
	uint64_t replicas;
	size_t spec, with_files;
	uint64_t all_tasks;
};

/* Returns how many tasks the spec asks for at once, or 0 if that depends on the nodes. */
static uint64_t replicas_of(const struct md_service_spec *spec)
{
	const struct md_replicated_job *job = spec->mode.replicated_job;
	if (!job)
		return md_service_replicas(spec);
	if (!job->max_concurrent.v)
		return job->total_completions.v;
	return MIN(job->max_concurrent.v, job->total_completions.v);
}

static struct sizes sizes_of(const struct store *s, const struct md_service_spec *spec)
{
	struct sizes z = { .replicas = replicas_of(spec), .spec = encoded_bytes(&md_service_spec_schema, spec) };
	z.with_files = z.spec + task_files_bytes(s, &spec->task);
	z.all_tasks = MIN(z.replicas, REPLICAS_MAX) * z.spec;
	return z;
}

/* Less than a KiB is no growth, because scaling a service may add a few bytes to its spec. */
static bool grows_beyond(uint64_t bytes, uint64_t before, uint64_t max)
{
	return bytes > max && bytes >= before + 1024;
}

/* Any change may run a job again. */
static bool replaces_tasks(const struct md_service_spec *old, const struct md_service_spec *spec)
{
	bool is_job = spec->mode.replicated_job || spec->mode.global_job;
	return is_job ? !sch_equal(&md_service_spec_schema, old, spec) : !md_template_equal(old, spec);
}

int admission_check_sizes(const struct store *s, const struct md_service_spec *spec, const struct md_service_spec *old,
                          struct mesh_err *err)
{
	const struct sizes is = sizes_of(s, spec);
	const struct sizes was = old ? sizes_of(s, old) : (struct sizes){ 0 };

	if (is.replicas > REPLICAS_MAX && is.replicas > was.replicas)
		return mesh_fail(err, MESH_E_INVALID,
		                 "the service asks for %" PRIu64 " tasks at once, and may have %" PRIu64
		                 ": lower its replicas",
		                 is.replicas, REPLICAS_MAX);

	if (grows_beyond(is.spec, was.spec, SPEC_BYTES_MAX))
		return mesh_fail(
			err, MESH_E_INVALID,
			"the service's spec takes %zu KiB, and may take %zu KiB: put large values into configs",
			is.spec >> 10, SPEC_BYTES_MAX >> 10);

	if (old && is.spec + was.spec > SPEC_BYTES_MAX && replaces_tasks(old, spec))
		return mesh_fail(
			err, MESH_E_INVALID,
			"the service's old and new spec take %zu KiB, and may take %zu KiB together: put large "
			"values into configs, or remove the service and create it again",
			(is.spec + was.spec) >> 10, SPEC_BYTES_MAX >> 10);

	if (grows_beyond(is.with_files, was.with_files, WITH_FILES_BYTES_MAX))
		return mesh_fail(
			err, MESH_E_INVALID,
			"the service's spec, secrets and configs take %zu KiB, and may take %zu KiB: put large "
			"files into the image or a volume",
			is.with_files >> 10, WITH_FILES_BYTES_MAX >> 10);

	if (grows_beyond(is.all_tasks, was.all_tasks, ALL_TASKS_BYTES_MAX))
		return mesh_fail(err, MESH_E_INVALID,
		                 "the specs of the service's %" PRIu64 " tasks take %" PRIu64
		                 " MiB, and may take %" PRIu64
		                 " MiB: lower its replicas, or put large values into configs",
		                 is.replicas, is.all_tasks >> 20, ALL_TASKS_BYTES_MAX >> 20);
	return 0;
}
