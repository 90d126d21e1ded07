/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/findings.h"

#include <sys/ioctl.h>

#include "base/os/clock.h"
#include "cli/core/format.h"

#define EVERY_NS (2 * NS_PER_SEC)
#define PATIENCE_MS 10000
#define INDENT 9

/* 0: lines are not broken. */
static size_t width_of(FILE *to)
{
	struct winsize ws;

	return ioctl(to == stderr ? 2 : 1, TIOCGWINSZ, &ws) < 0 || ws.ws_col < 40 ? 0 : ws.ws_col;
}

/* On a terminal, long lines are broken at spaces. */
static void print_text(FILE *to, const char *mark, const char *text)
{
	size_t width = width_of(to);

	do {
		size_t n = strlen(text);
		for (size_t i = width ? width - INDENT - 1 : 0; width && n >= width - INDENT && i > 0; i--)
			n = text[i] == ' ' ? i : n;
		fprintf(to, "%-*s%.*s\n", INDENT, mark, (int)n, text);
		text += n + (text[n] == ' ');
		mark = "";
	} while (*text);
}

const char *finding_since(const json_t *finding, char out[FINDING_SINCE_MAX])
{
	int64_t since;
	char text[CLOCK_TEXT_MAX];
	*out = '\0';
	if (clock_parse(js(finding, "Since"), &since))
		return out;

	clock_format(since, text);
	snprintf(out, FINDING_SINCE_MAX, "since %.10s %.5s UTC", text, text + strlen("2027-01-03T"));
	return out;
}

void finding_print(FILE *to, const json_t *finding, bool named)
{
	JSON_CLEAN f = json_escaped(finding, false);
	const char *severity = js(f, "Severity");
	CLEAN_FREE char *text = named ? xasprintf("%s: %s", js(f, "Name"), js(f, "Text")) : xstrdup(js(f, "Text"));
	const json_t *line;
	size_t i;

	print_text(to, streq(severity, "error") ? "ERROR" : streq(severity, "warning") ? "WARNING" : severity, text);
	char since[FINDING_SINCE_MAX];
	if (*finding_since(f, since))
		print_text(to, "", since);
	json_array_foreach(jo(f, "Evidence"), i, line)
		print_text(to, "", js(line, ""));
	if (*js(f, "Mend"))
		print_text(to, "  mend:", js(f, "Mend"));
	json_array_foreach(jo(f, "Commands"), i, line)
		fprintf(to, "%*s$ %s\n", INDENT, "", js(line, ""));
	json_array_foreach(jo(f, "Lines"), i, line)
		fprintf(to, "%*s%s\n", INDENT, "", js(line, ""));
}

/* Returns true if this command has not printed the finding yet, and notes that it does so now. */
static bool is_news(const json_t *finding)
{
	static struct map printed;
	CLEAN_FREE char *key = xasprintf("%s %s", js(finding, "Name"), js(finding, "Cause"));

	return !map_put(&printed, key, &printed);
}

void findings_warn_of_files(struct cli *c, const char *kind, const char *name)
{
	CLEAN_FREE char *arg = url_dup(name);
	CLEAN_FREE char *path = xasprintf("/_mesh/why/anonymous-volumes?kind=%s&name=%s", kind, arg);
	struct http_request req = { .method = "GET", .path = path, .timeout_ms = PATIENCE_MS };
	JSON_CLEAN answer = NULL;

	if (api_call(c, &req, &answer, NULL))
		return;
	JSON_CLEAN all = json_escaped(answer, false);
	EACH(f, all)
		if (is_news(f))
			fprintf(stderr, "warning: service %s: %s; %s (see `meshctl why %s`)\n", js(f, "Name"),
			        js(f, "Text"), js(json_array_get(jo(f, "Evidence"), 0), ""), js(f, "Name"));
}

void reporter_fini(struct reporter *r)
{
	map_fini(&r->told);
	json_decref(TAKE(r->answer));
}

static void tell_news(struct reporter *r, struct screen *screen)
{
	const json_t *f;
	size_t i;

	json_array_foreach(jo(r->answer, "Findings"), i, f) {
		/* A waiting command says itself what becomes of its update. */
		bool rolled_back = jb(f, "RolledBack");
		if (streq(js(f, "Severity"), "info") || (rolled_back && map_has(&r->told, js(f, "Name"))))
			continue;
		map_put(&r->told, js(f, "Name"), NULL);
		if (!is_news(f))
			continue;
		fflush(stdout);
		finding_print(stderr, f, true);
		if (screen && screen->tty)
			screen_free(screen);
	}
}

void reporter_look(struct reporter *r, const char *service, bool now, struct screen *screen)
{
	CLEAN_FREE char *name = url_dup(r->stack ? r->stack : service);
	CLEAN_FREE char *path = xasprintf("/_mesh/why?watch=0&kind=%s&name=%s", r->stack ? "stack" : "service", name);
	struct http_request req = { .method = "GET", .path = path, .timeout_ms = PATIENCE_MS };

	if (!r->next_ns)
		r->next_ns = clock_mono_ns() + EVERY_NS;
	if (r->unknown || (!now && clock_mono_ns() < r->next_ns))
		return;
	json_decref(TAKE(r->answer));
	int rc = api_call(r->c, &req, &r->answer, NULL);
	r->unknown = rc == MESH_E_NOT_FOUND;
	r->closed = rc == MESH_E_FORBIDDEN;
	r->next_ns = clock_mono_ns() + EVERY_NS;
	tell_news(r, screen);
	r->fresh = true;
}

const char *reporter_command(const struct reporter *r)
{
	return r->closed ? "meshctl service ps" : "meshctl why";
}

const json_t *reporter_find(const struct reporter *r, const char *service, const char *causes)
{
	const json_t *f;
	size_t i;

	json_array_foreach(jo(r->answer, "Findings"), i, f) {
		CLEAN_FREE char *word = xasprintf(" %s ", js(f, "Cause"));
		if (streq(js(f, "Name"), service) && strstr(causes, word))
			return f;
	}
	return NULL;
}
