/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The messages of "network bench": a stranger's hello, a helper's answer, a manager's order, and a node's report. */
#include <assert.h>

#include "base/core/mem.h"
#include "control/features/bench/explain.h"
#include "control/features/bench/node/overlay.h"
#include "control/model/json.h"

static void read_hello(const uint8_t *data, size_t size)
{
	static const char token[] = "0123456789abcdef0123456789abcdef";
	struct bench_hello hello;
	if (size < sizeof(hello))
		return;

	memcpy(&hello, data, sizeof(hello));
	bool valid = bench_hello_is_valid(&hello, token);
	assert(!valid || !memcmp(data, token, BENCH_TOKEN_BYTES));
}

static void read_order(const uint8_t *data, size_t size)
{
	SCH_LOCAL(bench_order, order);
	CLEAN_FREE char *json = xstrndup(size ? (const char *)data : "", size);
	if (!bench_order_parse(json, &order, NULL))
		dp_delta_free(bench_overlay_add(&order));
}

static void read_report(const uint8_t *data, size_t size)
{
	SCH_LOCAL(bench_report, report);
	SCH_LOCAL(bench_result, result);
	struct jw w = { 0 };
	if (bench_report_decode(data, size, &report))
		return;

	sch_copy(&bench_side_schema, &result.from, &report.side);
	sch_copy(&bench_side_schema, &result.to, &report.side);
	str_set(&result.from.hostname, "n1");
	str_set(&result.to.hostname, "n2");
	for (int i = 0; i < BENCH_PATH_MAX; i++)
		sch_copy(&bench_path_schema, &result.paths[i], &report.paths[i]);
	bench_explain(&result, size % 2);
	md_json_write(&w, &bench_result_schema, &result);
	buf_fini(&w.b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bench_answer answer;
	if (bench_answer_decode(data, size, &answer))
		assert(answer.error <= BENCH_ERRNO_MAX);
	read_hello(data, size);
	read_order(data, size);
	read_report(data, size);
	return 0;
}
