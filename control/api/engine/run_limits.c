/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/engine/run_limits.h"

#include <ctype.h>
#include <unistd.h>

#include "base/core/buf.h"
#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/agent/oci/spec.h"
#include "control/api/common/body.h"

#define MEMORY_MIN (6 << 20)
#define MEMORY_MAX (INT64_MAX / 4)
#define SET_MAX 8192 /* the kernel's greatest number of CPUs */

static const struct set {
	const char *key, *name, *things, *online;
} sets[] = { { "CpusetCpus", "cpus", "CPUs", "/sys/devices/system/cpu/online" },
	     { "CpusetMems", "mems", "memory nodes", "/sys/devices/system/node/online" } };

/* Reads "0-2,4". False: it is no such list. */
static bool set_parse(const char *text, bool has[SET_MAX])
{
	memset(has, 0, SET_MAX);
	for (char *end; *text; text = end + (*end == ',' && end[1])) {
		if (!isdigit((unsigned char)*text))
			return false;
		unsigned long from = strtoul(text, &end, 10), to = from;
		if (*end == '-' && isdigit((unsigned char)end[1]))
			to = strtoul(end + 1, &end, 10);
		if (from > to || to >= SET_MAX)
			return false;
		memset(has + from, true, to - from + 1);
	}
	return true;
}

/* A limit of another type would count as not given. */
static int check_types(const json_t *host, struct mesh_err *err)
{
	static const char *const numbers[] = { "Memory",   "MemoryReservation", "MemorySwap", "NanoCpus", "CpuPeriod",
		                               "CpuQuota", "CpuShares",         "PidsLimit",  "ShmSize" };
	for (size_t i = 0; i < ARRAY_SIZE(numbers); i++)
		if (body_has(host, numbers[i]) && !json_is_integer(json_object_get(host, numbers[i])))
			return mesh_fail(err, MESH_E_INVALID, "%s: expected a whole number", numbers[i]);
	for (size_t i = 0; i < ARRAY_SIZE(sets); i++)
		if (body_has(host, sets[i].key) && !json_is_string(json_object_get(host, sets[i].key)))
			return mesh_fail(err, MESH_E_INVALID, "%s: expected a string", sets[i].key);
	return 0;
}

static int check_ranges(const json_t *host, struct mesh_err *err)
{
	static const struct {
		const char *key;
		int64_t least, most;
		bool lifts; /* -1 means no limit */
		const char *text;
	} ranges[] = {
		{ "Memory", MEMORY_MIN, MEMORY_MAX, false, "Minimum memory limit allowed is 6MB" },
		{ "MemoryReservation", MEMORY_MIN, MEMORY_MAX, false, "Minimum memory reservation allowed is 6MB" },
		{ "MemorySwap", 1, INT64_MAX, true, "the limit of memory and swap is a size, or -1 for none" },
		{ "MemorySwappiness", 0, 100, true, "valid memory swappiness range is 0-100" },
		{ "NanoCpus", 10000000, SET_MAX * 1000000000LL, false, "the limit is at least 0.01 CPUs" },
		{ "CpuPeriod", 1000, 1000000, false,
		  "CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)" },
		{ "CpuQuota", 1000, SET_MAX * 1000000LL, true, "CPU cfs quota can not be less than 1ms (i.e. 1000)" },
		{ "ShmSize", 0, INT64_MAX, false, "SHM size can not be less than 0" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(ranges); i++) {
		long long v = body_number(host, ranges[i].key);
		if (v > ranges[i].most && ranges[i].most > 1000000)
			return mesh_fail(err, MESH_E_INVALID, "%s: %lld is more than any machine has", ranges[i].key,
			                 v);
		if (v && (v < ranges[i].least || v > ranges[i].most) && !(v == -1 && ranges[i].lifts))
			return mesh_fail(err, MESH_E_INVALID, "%s (%s is %lld)", ranges[i].text, ranges[i].key, v);
	}
	return 0;
}

int run_limits_check(const json_t *host, struct mesh_err *err)
{
	long long memory = body_number(host, "Memory"), swap = body_number(host, "MemorySwap");
	long long score = body_number(host, "OomScoreAdj"), shares = body_number(host, "CpuShares");
	bool has[SET_MAX];
	int rc = check_types(host, err);
	if (!rc)
		rc = check_ranges(host, err);
	if (rc)
		return rc;
	if (score < -1000 || score > 1000)
		return mesh_fail(err, MESH_E_INVALID, "Invalid value %lld, range for oom score adj is [-1000, 1000].",
		                 score);
	if (shares < 0)
		return mesh_fail(err, MESH_E_INVALID, "invalid CPU shares (%lld): value must be a positive integer",
		                 shares);
	if (swap > 0 && swap < memory)
		return mesh_fail(err, MESH_E_INVALID,
		                 "Minimum memoryswap limit should be larger than memory limit: it counts memory and "
		                 "swap together");
	if (memory && memory < body_number(host, "MemoryReservation"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "Minimum memory limit can not be less than memory reservation limit");
	if (body_has(host, "NanoCpus") && (body_has(host, "CpuPeriod") || body_number(host, "CpuQuota") > 0))
		return mesh_fail(err, MESH_E_INVALID, "Conflicting options: Nano CPUs and CPU %s cannot both be set",
		                 body_has(host, "CpuPeriod") ? "Period" : "Quota");
	for (size_t i = 0; i < ARRAY_SIZE(sets); i++)
		if (!set_parse(body_text(host, sets[i].key), has))
			return mesh_fail(err, MESH_E_INVALID,
			                 "Invalid value %.100s for cpuset %s: expected a list such as 0-2,4",
			                 body_text(host, sets[i].key), sets[i].name);
	return 0;
}

static int check_available(const struct set *s, const char *asked, struct mesh_err *err)
{
	bool wanted[SET_MAX], here[SET_MAX];
	struct buf b = { 0 };
	if (fs_read(s->online, 1 << 16, &b, NULL))
		buf_puts(&b, "0"); /* a kernel without NUMA has one memory node */
	CLEAN_FREE char *online = buf_take_str(&b);
	online[strcspn(online, "\n")] = '\0';
	bool known = set_parse(asked, wanted) && set_parse(online, here);
	for (size_t i = 0; known && i < SET_MAX; i++)
		if (wanted[i] && !here[i])
			return mesh_fail(err, MESH_E_INVALID,
			                 "Requested %s are not available - requested %.100s, available: %.100s",
			                 s->things, asked, online);
	return 0;
}

int run_limits_available(const json_t *host, struct mesh_err *err)
{
	int rc = 0;
	for (size_t i = 0; i < ARRAY_SIZE(sets) && !rc; i++)
		if (body_has(host, sets[i].key))
			rc = check_available(&sets[i], body_text(host, sets[i].key), err);
	return rc;
}

int run_limits_enforced(const struct agent *a, const json_t *host, struct mesh_err *err)
{
	const struct md_limit lim = { .nano_cpus = run_limits_cpus(host),
		                      .memory_bytes = body_number(host, "Memory"),
		                      .pids = body_number(host, "PidsLimit") };
	const struct md_privilege_spec more = { .cpu_shares = body_number(host, "CpuShares"),
		                                .memory_swap = body_number(host, "MemorySwap"),
		                                .memory_reservation = body_number(host, "MemoryReservation") };
	return oci_limits_check(agent_host(a), &lim, &more, err);
}

void run_limits_warn(const json_t *host, struct str_list *warnings)
{
	const json_t *v = json_object_get(host, "MemorySwappiness");
	if (json_is_integer(v) && json_integer_value(v) >= 0 && access("/sys/fs/cgroup/memory/memory.swappiness", F_OK))
		strs_add(warnings,
		         "HostConfig.MemorySwappiness is not supported and was ignored: only cgroup v1 has it");
}

int64_t run_limits_nano_cpus(int64_t quota, int64_t period)
{
	return quota * 1000000000 / (period ? period : 100000);
}

int64_t run_limits_cpus(const json_t *host)
{
	int64_t quota = body_number(host, "CpuQuota");
	return quota > 0 ? run_limits_nano_cpus(quota, body_number(host, "CpuPeriod")) : body_number(host, "NanoCpus");
}
