/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/digest.h"

#include <ctype.h>
#include <stdio.h>

#define DIGITS "0123456789"
#define MESSAGE_LINES 12 /* An error may have so many lines above its frames. */
#define LIBRARIES                                                                                                      \
	"-packages/|/lib/python|<frozen "                                                                              \
	"|node:|node_modules/|<anonymous>)|java.base/|org.springframework.|/src/runtime/|/pkg/mod/"

/* Removes colours and the space at the end, and turns control characters into spaces. */
static void clean(const char *text, size_t n, char out[WHY_LINE_MAX + 1])
{
	size_t len = 0;
	for (size_t i = 0; i < n && len < WHY_LINE_MAX; i++) {
		if (text[i] == '\033') {
			/* An escape sequence ends with a letter. */
			while (i < n && !isalpha((unsigned char)text[i]))
				i++;
		} else {
			out[len++] = (unsigned char)text[i] < ' ' ? ' ' : text[i];
		}
	}

	while (len && out[len - 1] == ' ')
		len--;
	out[len] = '\0';
}

/* Times, process ids and ports differ between the lines of one error. */
static bool same_but_numbers(const char *a, const char *b)
{
	bool cut = strlen(a) >= WHY_LINE_MAX - 1 || strlen(b) >= WHY_LINE_MAX - 1;

	for (;;) {
		a += strspn(a, DIGITS);
		b += strspn(b, DIGITS);
		if (!*a || !*b)
			return cut || *a == *b;
		if (*a != *b)
			return false;
		a++;
		b++;
	}
}

/* Appends the error. It replaces an earlier occurrence, or else the oldest error if the list is full. */
static struct why_error *add_error(struct why_task *t, const char *text, int64_t age_ns)
{
	struct why_error e = { .text = xstrdup(text), .count = 1, .first_ns = age_ns, .last_ns = age_ns };
	size_t i = 0;
	while (i < t->errors.n && !same_but_numbers(t->errors.v[i].text, text))
		i++;

	if (i < t->errors.n) {
		e.count += t->errors.v[i].count;
		e.lines = t->errors.v[i].lines;
		e.first_ns = t->errors.v[i].first_ns;
	} else if (i == WHY_ERRORS_MAX) {
		i = 0;
	} else {
		(void)LIST_ADD(&t->errors);
	}

	free(t->errors.v[i].text);
	free(t->errors.v[i].place);
	memmove(t->errors.v + i, t->errors.v + i + 1, (t->errors.n - i - 1) * sizeof(e));
	t->errors.v[t->errors.n - 1] = e;
	return &t->errors.v[t->errors.n - 1];
}

enum error_words { ALL_WORDS, SURE_WORDS };

/* The word has n bytes. It does not count as a key, as in error=0 or "error":null. */
static bool is_error_word(const char *word, size_t n, enum error_words which)
{
	static const char *const words[] = { "failed", "error", "fatal",     "critical", "crit",   "emerg",    "severe",
		                             "panic",  "err",   "exception", "denied",   "noauth", "wrongpass" };

	if (word[n] == '=' || starts_with(word + n, "\":"))
		return false;

	/* The first word also stands in reports such as "12 done, 0 failed". */
	for (size_t i = which == SURE_WORDS; i < ARRAY_SIZE(words); i++)
		if (strlen(words[i]) == n && !strncasecmp(word, words[i], n))
			return true;
	return false;
}

/* Slashes, dots and dashes separate no words, so a part of a path or of a name does not count. */
static bool has_one_of(const char *line, enum error_words which)
{
	for (const char *p = line; *p;) {
		size_t n = strcspn(p, " []():,\"=|");
		if (is_error_word(p, n, which))
			return true;

		p += n;
		if (*p)
			p++;
	}
	return text_has_any(line, SAYS_BAD_OPTION "|" SAYS_NO_SPACE "|" SAYS_READ_ONLY);
}

static bool has_error_word(const char *line)
{
	return has_one_of(line, ALL_WORDS);
}

bool why_is_surely_error(const char *line)
{
	return has_one_of(line, SURE_WORDS);
}

static void add_line(struct why_digest *d, const char *text)
{
	struct str_list *log = &d->facts->log;
	if (log->n == WHY_LOG_LINES) {
		free(log->v[0]);
		log->n--;
		memmove(log->v, log->v + 1, log->n * sizeof(*log->v));
	}
	strs_add(log, text);

	LIST_EACH(&d->facts->errors, struct why_error, e)
		e->lines++;
	if (d->lines_since_trace < MESSAGE_LINES)
		d->lines_since_trace++;
	d->trace = WHY_TRACE_NONE;
}

/* Java, Node and Go print the error above its frames, perhaps in several lines. Returns the line that names it, or NULL. */
static const char *error_above(const struct why_digest *d, enum why_trace trace)
{
	const struct str_list *log = &d->facts->log;
	const char *words = trace == WHY_TRACE_GO ? "panic|fatal error|SIGABRT" : "error|exception";

	for (size_t up = 1; up <= d->lines_since_trace; up++)
		if (text_has_any(log->v[log->n - up], words))
			return log->v[log->n - up];
	return NULL;
}

static void begin_frames(struct why_digest *d, enum why_trace trace, int64_t age_ns)
{
	const char *line = error_above(d, trace);
	if (line) {
		struct why_error *e = add_error(d->facts, line, age_ns);
		e->traced = true;
		if (e->count > 1 && has_error_word(e->text))
			e->count--; /* why_digest_line has counted this occurrence already. */
	}

	d->skip_frames = !line;
	d->lines_since_trace = 0;
	d->trace = trace;
}

/* The first frame outside of libraries is where the user can look. */
static void add_frame(struct why_digest *d, const char *frame)
{
	if (d->skip_frames || text_has_any(frame, LIBRARIES))
		return;

	str_set(&d->facts->errors.v[d->facts->errors.n - 1].place, frame);
	d->skip_frames = true;
}

/* Each reader returns whether it has taken the line. text is the line without its indentation. */

static bool read_python(struct why_digest *d, const char *text, bool indented, int64_t age_ns)
{
	bool frame = indented && starts_with(text, "File \"") && strstr(text, "\", line ");
	if (frame) {
		if (!text_has_any(text, LIBRARIES))
			snprintf(d->place, sizeof(d->place), "%s", text + strlen("File "));
		d->trace = WHY_TRACE_PYTHON;
		return true;
	}

	if (d->trace != WHY_TRACE_PYTHON)
		return strstr(text, "Traceback (most recent call last):") ||
		       starts_with(text, "During handling of the above") ||
		       starts_with(text, "The above exception was");

	/* The first line without indentation ends the trace, and is its error. */
	if (!indented) {
		add_line(d, text);
		struct why_error *e = add_error(d->facts, text, age_ns);
		e->traced = true;
		e->place = *d->place ? xstrdup(d->place) : NULL;
		d->place[0] = '\0';
		d->lines_since_trace = 0;
	}
	return true;
}

static bool read_java_or_node(struct why_digest *d, const char *text, bool indented, int64_t age_ns)
{
	bool native = isdigit((unsigned char)*text) && starts_with(text + strspn(text, DIGITS), ": 0x");
	if (native || (indented && starts_with(text, "at "))) {
		if (d->trace != WHY_TRACE_AT)
			begin_frames(d, WHY_TRACE_AT, age_ns);
		if (!native)
			add_frame(d, text + strlen("at "));
		return true;
	}

	if (d->trace != WHY_TRACE_AT)
		return starts_with(text, "----- Native stack trace");

	/* Node goes on with the error's properties, which may be errors with frames. */
	if (indented)
		return !strstr(text, "Error: ");
	return streq(text, "}") || starts_with(text, "Node.js v") || starts_with(text, "Emitted '");
}

static bool read_go(struct why_digest *d, char *text, bool indented, int64_t age_ns)
{
	if ((starts_with(text, "goroutine ") && strstr(text, "]:")) || streq(text, "runtime stack:")) {
		if (d->trace != WHY_TRACE_GO)
			begin_frames(d, WHY_TRACE_GO, age_ns);
		return true;
	}
	if (d->trace != WHY_TRACE_GO)
		return false;

	/* A frame has two lines: the function, and below it the indented file. */
	if (!indented)
		return text[strcspn(text, " (")] == '(' || starts_with(text, "created by ") || starts_with(text, "...");

	text[strcspn(text, " ")] = '\0';
	add_frame(d, text);
	return true;
}

void why_digest_line(struct why_digest *d, const char *text, size_t n, int64_t age_ns)
{
	char line[WHY_LINE_MAX + 1];
	clean(text, n, line);
	char *words = line + strspn(line, " ");
	bool indented = words > line;
	if (!*words)
		return;

	if (read_python(d, words, indented, age_ns))
		return;
	if (read_java_or_node(d, words, indented, age_ns))
		return;
	if (read_go(d, words, indented, age_ns))
		return;

	add_line(d, words);
	if (has_error_word(words))
		(void)add_error(d->facts, words, age_ns);
}
