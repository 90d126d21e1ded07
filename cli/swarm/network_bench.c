/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/swarm/network_bench.h"

#include "base/core/mem.h"
#include "cli/core/api.h"
#include "cli/core/format.h"
#include "cli/core/table.h"
#include "cli/core/terminal.h"

#define LINE_BYTES_MAX (1 << 20)

static const struct path {
	const char *key, *name;
} paths[] = { { "Bare", "bare link" }, { "Overlay", "overlay" }, { "VirtualIP", "virtual IP" } };

/* ---- the result ---- */

static void put_time(struct buf *b, double ns)
{
	if (ns < 1e6)
		buf_printf(b, "%.0f us", ns / 1e3);
	else
		buf_printf(b, "%.1f ms", ns / 1e6);
}

static void put_count(struct buf *b, double n)
{
	buf_printf(b, "%.0f", n);
}

static void put_rate(struct buf *b, double bits_per_s)
{
	if (bits_per_s < 1e9)
		buf_printf(b, "%.1f Mbit/s", bits_per_s / 1e6);
	else
		buf_printf(b, "%.2f Gbit/s", bits_per_s / 1e9);
}

static void put_cell(struct buf *b, const json_t *path, const char *key, void (*put)(struct buf *, double))
{
	buf_puts(b, "\t");
	if (jo(path, key))
		put(b, (double)ji(path, key));
	else
		buf_puts(b, "-");
}

static void print_table(const json_t *result)
{
	CLEAN_BUF struct buf rows = { 0 };
	CLEAN_BUF struct buf table = { 0 };

	buf_puts(&rows, "PATH\tROUND TRIP\tCONNECTIONS/S\t1 STREAM\t4 STREAMS\n");
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		const json_t *path = jo(result, paths[i].key);
		buf_puts(&rows, paths[i].name);
		put_cell(&rows, path, "RoundTripNanoseconds", put_time);
		put_cell(&rows, path, "ConnectionsPerSecond", put_count);
		put_cell(&rows, path, "OneStreamBitsPerSecond", put_rate);
		put_cell(&rows, path, "FourStreamsBitsPerSecond", put_rate);
		buf_puts(&rows, "\n");
	}
	table_format(buf_str(&rows), &table);
	printf("%s\n", buf_str(&table));
}

static void print_side(const char *word, const json_t *side)
{
	printf("%s %s (%s", word, js(side, "Hostname"), js(side, "Driver"));
	if (*js(side, "Link"))
		printf(", %s, MTU %lld", js(side, "Link"), (long long)ji(side, "MTU"));
	printf(")");
}

static void print_ways(const json_t *result)
{
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		const json_t *path = jo(result, paths[i].key);
		if (*js(path, "WayText"))
			printf("%s: %s\n", paths[i].name, js(path, "WayText"));
		if (*js(path, "Error"))
			printf("%s: %s\n", paths[i].name, js(path, "Error"));
	}
}

static void print_causes(const json_t *result)
{
	const json_t *causes = jo(result, "Causes");

	if (jb(result, "Gap") && json_array_size(causes))
		printf("\nThe overlay is slower than the bare link. Possible causes:\n");
	else if (jb(result, "Gap"))
		printf("\nThe overlay is slower than the bare link, and no setting explains it. The processors may be "
		       "the limit.\n");
	else if (json_array_size(causes))
		printf("\nWhat may slow the overlay:\n");
	EACH(cause, causes)
		printf("- %s\n  %s\n", js(cause, "Text"), js(cause, "Mend"));
}

static int print_formatted(const json_t *result, const char *format, struct mesh_err *err)
{
	CLEAN_BUF struct buf text = { 0 };
	int rc = template_show(streq(format, "json") ? "{{json .}}" : format, result, false, &text, err);
	if (rc)
		return rc;
	buf_puts(&text, "\n");
	terminal_raw(stdout, text.data, text.len);
	return 0;
}

static void print_text(const json_t *result)
{
	print_side("From", jo(result, "From"));
	print_side(" to", jo(result, "To"));
	printf("\n\n");
	print_table(result);
	print_ways(result);
	print_causes(result);
}

static bool is_zero(const json_t *path, const char *key)
{
	return jo(path, key) && !ji(path, key);
}

static bool carries_nothing(const json_t *path)
{
	return is_zero(path, "OneStreamBitsPerSecond") || is_zero(path, "FourStreamsBitsPerSecond");
}

/* Firewalls often close the port of the bare link, so only the other two paths decide the exit status. */
static int print_result(const json_t *result, const char *format, struct mesh_err *err)
{
	int rc = 0;
	if (*format)
		rc = print_formatted(result, format, err);
	else
		print_text(result);
	if (rc)
		return rc;

	const char *from = js(result, "From.Hostname"), *to = js(result, "To.Hostname");
	if (*js(result, "Overlay.Error") || *js(result, "VirtualIP.Error"))
		return mesh_fail(err, MESH_E_RUNTIME, "the overlay from %s to %s could not be measured", from, to);
	if (carries_nothing(jo(result, "Overlay")) || carries_nothing(jo(result, "VirtualIP")))
		return mesh_fail(err, MESH_E_RUNTIME,
		                 "a stream through the overlay from %s to %s has delivered nothing", from, to);
	return 0;
}

/* ---- the progress ---- */

static void erase_progress(void)
{
	if (isatty(STDERR_FILENO))
		terminal_control(stderr, "\r\033[K");
}

static void print_progress(const json_t *line)
{
	erase_progress();
	fprintf(stderr, "%s to %s: %lld/%lld %s%s", js(line, "From"), js(line, "To"), (long long)ji(line, "Done"),
	        (long long)ji(line, "Steps"), js(line, "Status"), isatty(STDERR_FILENO) ? "" : "\n");
	fflush(stderr);
}

static int read_line(struct cli *c, struct buf *in, json_t **out, struct mesh_err *err)
{
	const uint8_t *end;
	while (!in->len || !(end = memchr(in->data, '\n', in->len))) {
		int rc = in->len < LINE_BYTES_MAX ? http_read(c->http, in, err) : 0;
		if (rc < 0)
			return rc;
		if (!rc)
			return mesh_fail(err, MESH_E_PROTOCOL, "the daemon has sent no result");
	}

	size_t n = (size_t)(end - in->data);
	*out = json_loadb((const char *)in->data, n, 0, NULL);
	buf_consume(in, n + 1);
	return *out ? 0 : mesh_fail(err, MESH_E_PROTOCOL, "the daemon sent a line that is no JSON");
}

static int await_result(struct cli *c, json_t **out, struct mesh_err *err)
{
	CLEAN_BUF struct buf in = { 0 };
	while (!*out) {
		JSON_CLEAN line = NULL;
		int rc = read_line(c, &in, &line, err);
		if (rc)
			return rc;
		if (*js(line, "Error"))
			return mesh_fail(err, MESH_E_RUNTIME, "%s", js(line, "Error"));

		*out = json_incref(jo(line, "Result"));
		if (!*out)
			print_progress(line);
	}
	return 0;
}

static int run_bench(struct cli *c, struct mesh_err *err)
{
	if (c->nargs == 1)
		return mesh_fail(err, MESH_E_USAGE, "name two nodes, or none: meshctl network bench %s NODE",
		                 c->args[0]);
	int rc = gotmpl_check(flag_str(c, "format"), err);
	if (rc)
		return rc;

	CLEAN_FREE char *from = url_dup(c->nargs ? c->args[0] : "");
	CLEAN_FREE char *to = url_dup(c->nargs ? c->args[1] : "");
	CLEAN_FREE char *path =
		xasprintf("/_mesh/bench?from=%s&to=%s&port=%lld", from, to, (long long)flag_int(c, "port"));
	rc = api_stream(c, &(struct http_request){ .method = "POST", .path = path }, err);
	if (rc < 0)
		return rc;

	JSON_CLEAN result = NULL;
	rc = await_result(c, &result, err);
	erase_progress();
	return rc ? rc : print_result(result, flag_str(c, "format"), err);
}

static const struct flag flags[] = {
	{ "format", 0, F_STR, NULL, NULL, "'json' or a Go template" },
	{ "port", 0, F_UINT, NULL, "7947", "TCP port on which the second node listens for the bare link" },
};
const struct command cmd_network_bench = {
	.name = "bench",
	.usage = "[NODE NODE]",
	.summary = "Measure the network between two nodes",
	.more = "Sends TCP from the first node to the second: on the bare link, through an overlay, and to a\n"
		"virtual IP. Shows round trip, connections a second and throughput, the way that packets took,\n"
		"and what may make the overlay slower than the link. Without nodes, the manager that is asked\n"
		"sends to the first other node that is ready.\n"
		"\n"
		"It takes less than half a minute, and fills the link for 12 seconds, which slows other traffic.",
	.example = "  meshctl network bench\n  meshctl network bench n2 n3 --format json",
	FLAGS(flags),
	.run = run_bench,
	.max = 2,
	.comp = "node",
};
