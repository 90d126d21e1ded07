/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/observe/top_names.h"

#include <stdio.h>

#include "base/core/map.h"
#include "cli/core/api.h"
#include "cli/core/units.h"

#define LONGER UINT64_MAX /* the limit of requests that took longer than all others */

static const struct source {
	const char *rows, *name;
} row_sources[] = { [TOP_BY_NAME] = { "Stats.Names", "Name" }, [TOP_BY_CALLER] = { "Stats.Callers", "Caller" } };

struct bucket {
	uint64_t limit_ms;
	double rate;
};
struct sum {
	struct name_rates rates;
	struct VEC(struct bucket) buckets;
};

double top_seconds(const json_t *before, const json_t *after)
{
	int64_t a = 0, b = 0;
	if (parse_time(js(before, "Stats.Time"), &a) || parse_time(js(after, "Stats.Time"), &b) || b <= a)
		return 0;
	return (double)(b - a) / 1e9;
}

static char *key_of(const struct source *from, const json_t *row)
{
	return xasprintf("%s %s", js(row, from->name), js(row, "ServiceID"));
}

static int64_t count_in(const json_t *row, const char *member, const char *key)
{
	return json_integer_value(json_object_get(jo(row, member), key));
}

/* A daemon that has restarted counts from 0. */
static bool has_restarted(const json_t *was, const json_t *is)
{
	const char *code;
	json_t *count;
	json_object_foreach(jo(was, "Codes"), code, count)
		if (count_in(is, "Codes", code) < json_integer_value(count))
			return true;
	return false;
}

static double grown(int64_t was, int64_t is)
{
	return is > was ? (double)is - (double)was : 0;
}

static void add_bucket(struct sum *s, uint64_t limit_ms, double rate)
{
	for (size_t i = 0; i < s->buckets.len; i++)
		if (s->buckets.data[i].limit_ms == limit_ms) {
			s->buckets.data[i].rate += rate;
			return;
		}
	vec_push(&s->buckets, ((struct bucket){ limit_ms, rate }));
}

static void add_row(struct sum *s, const json_t *was, const json_t *is, double seconds)
{
	const char *key;
	json_t *count;
	if (has_restarted(was, is))
		was = NULL;
	json_object_foreach(jo(is, "Codes"), key, count) {
		double rate = grown(count_in(was, "Codes", key), json_integer_value(count)) / seconds;
		s->rates.v[NAME_REQUESTS] += rate;
		if (*key >= '2' && *key <= '5')
			s->rates.v[NAME_2XX + (*key - '2')] += rate;
	}
	json_object_foreach(jo(is, "GRPCErrors"), key, count) {
		s->rates.v[NAME_GRPC] += grown(count_in(was, "GRPCErrors", key), json_integer_value(count)) / seconds;
		s->rates.grpc = true;
	}
	json_object_foreach(jo(is, "Within"), key, count) {
		double rate = grown(count_in(was, "Within", key), json_integer_value(count)) / seconds;
		s->rates.v[NAME_TIMED] += rate;
		add_bucket(s, streq(key, "+Inf") ? LONGER : strtoull(key, NULL, 10), rate);
	}
	s->rates.v[NAME_FAILED] += grown(ji(was, "Failed"), ji(is, "Failed")) / seconds;
	s->rates.v[NAME_MS] += grown(ji(was, "Milliseconds"), ji(is, "Milliseconds")) / seconds;
}

static void add_node(struct map *sums, const struct source *from, const json_t *before, const json_t *after)
{
	double seconds = top_seconds(before, after);
	struct map earlier = { 0 };
	if (seconds <= 0)
		return;
	EACH(row, jo(before, from->rows)) {
		CLEAN_FREE char *key = key_of(from, row);
		map_put(&earlier, key, row);
	}
	EACH(row, jo(after, from->rows)) {
		CLEAN_FREE char *key = key_of(from, row);
		struct sum *s = map_get(sums, key);
		if (!s) {
			s = XNEW(struct sum);
			s->rates = (struct name_rates){ .name = js(row, from->name), .service = js(row, "Service") };
			map_put(sums, key, s);
		}
		add_row(s, map_get(&earlier, key), row, seconds);
	}
	map_fini(&earlier);
}

static int by_limit(const void *a, const void *b)
{
	const struct bucket *x = a, *y = b;
	return (x->limit_ms > y->limit_ms) - (x->limit_ms < y->limit_ms);
}

/* The lowest limit within which this share of the requests was answered. */
static void quantile_format(const struct sum *s, double share, char out[16])
{
	double left = s->rates.v[NAME_TIMED] * share * (1 - 1e-9);
	size_t i = 0;
	while (i + 1 < s->buckets.len && (left -= s->buckets.data[i].rate) > 0)
		i++;
	uint64_t ms = s->buckets.data[i].limit_ms;
	if (ms == LONGER)
		snprintf(out, 16, ">30s");
	else if (ms < 1000)
		snprintf(out, 16, "<=%ums", (unsigned)ms);
	else
		snprintf(out, 16, "<=%.3gs", (double)ms / 1000);
}

/* Requests for no name come last. */
static int by_host(const void *a, const void *b)
{
	const struct name_rates *x = a, *y = b;
	int c = !*x->name != !*y->name ? !*x->name - !*y->name : strcmp(x->name, y->name);
	return c ? c : !*x->service != !*y->service ? !*x->service - !*y->service : strcmp(x->service, y->service);
}

struct name_rates *top_name_rates(const json_t *before, const json_t *after, enum top_requests by, size_t *n)
{
	struct map nodes = { 0 }, sums = { 0 };
	EACH(node, before)
		map_put(&nodes, js(node, "ID"), node);
	EACH(node, after)
		add_node(&sums, &row_sources[by], map_get(&nodes, js(node, "ID")), node);
	struct name_rates *all = xcalloc(sums.count + 1, sizeof(*all));
	*n = 0;
	MAP_FOREACH(&sums, e) {
		struct sum *s = e->value;
		if (s->buckets.len && s->rates.v[NAME_TIMED] > 0) {
			qsort(s->buckets.data, s->buckets.len, sizeof(*s->buckets.data), by_limit);
			quantile_format(s, 0.5, s->rates.median);
			quantile_format(s, 0.99, s->rates.p99);
		}
		all[(*n)++] = s->rates;
		vec_fini(&s->buckets);
		free(s);
	}
	qsort(all, *n, sizeof(*all), by_host);
	map_fini(&nodes);
	map_fini(&sums);
	return all;
}
