/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the images that a Dockerfile builds on, and what in it is meant for BuildKit. Pure. */

#include "control/image/images_int.h"

#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"
#define BASES_MAX 64

/* Replaces $NAME, ${NAME}, ${NAME-default} and ${NAME:-default}. NULL: the text has something else. */
static char *expand(const char *text, size_t n, const struct str_map *vars)
{
	struct buf b = { 0 };
	const char *end = text + n;
	while (text < end) {
		if (*text != '$') {
			buf_put_u8(&b, (uint8_t)*text++);
			continue;
		}
		bool brace = *++text == '{';
		text += brace;
		size_t len = strspn(text, NAME_CHARS);
		CLEAN_FREE char *name = xstrndup(text, len);
		const char *v = smap_get(vars, name);
		text += len;
		size_t other = brace ? strcspn(text, "}$") : 0, op = *text == ':' && text[1] == '-' ? 2 : *text == '-';
		if (!len || text > end || (brace && (text[other] != '}' || (other && !op)))) {
			buf_fini(&b);
			return NULL;
		}
		if (other && (!v || (op == 2 && !*v)))
			buf_put(&b, text + op, other - op);
		else if (v)
			buf_puts(&b, v);
		text += brace ? other + 1 : 0;
	}
	return buf_take_str(&b);
}

/* Returns the next instruction, which may go on for several lines; free it. Comments between them do not count. */
static char *instruction(const char **at)
{
	struct buf b = { 0 };
	for (bool more = true; more && **at;) {
		const char *l = *at;
		size_t n = strcspn(l, "\n");
		*at += n + (l[n] == '\n');
		while (n && strchr(" \t\r", l[n - 1]))
			n--;
		if (l[strspn(l, " \t")] == '#' || (!n && b.len))
			continue;
		more = n && l[n - 1] == '\\';
		buf_put(&b, l, n - more);
		buf_put_u8(&b, ' ');
	}
	return buf_take_str(&b);
}

/* Returns the next word of a line and its length. */
static const char *word(const char **at, size_t *n)
{
	const char *w = *at + strspn(*at, " \t\r");
	*n = strcspn(w, " \t\r");
	*at = w + *n;
	return w;
}

static bool is(const char *w, size_t n, const char *what)
{
	return n == strlen(what) && !strncasecmp(w, what, n);
}

/* Skips the texts that an instruction has behind it: "RUN <<EOF", and lines until one is "EOF". */
static void skip_texts(const char *line, const char **at)
{
	size_t n;
	for (const char *w = word(&line, &n); n; w = word(&line, &n)) {
		size_t digits = strspn(w, "0123456789");
		if (n < digits + 3 || !starts_with(w + digits, "<<"))
			continue;
		const char *name = w + digits + 2 + (w[digits + 2] == '-');
		name += *name == '"' || *name == '\'';
		size_t len = strcspn(name, " \t\r\"'<");
		for (const char *l = *at; len && *l;) {
			const char *text = l + strspn(l, "\t");
			l += strcspn(l, "\n");
			bool end = !strncmp(text, name, len) && strcspn(text + len, "\n") == strspn(text + len, "\r");
			l += *l == '\n';
			if (end) {
				*at = l;
				break;
			}
		}
	}
}

struct dockerfile {
	struct str_map vars;
	struct str_list given; /* names of vars that the request sets */
	struct str_list stages;
	struct str_list *out;
	bool began;                    /* after the first FROM */
	const struct str_map *aliases; /* may be NULL */
	struct str_list contexts;      /* values for --build-context */
};

static void read_arg(struct dockerfile *d, const char *at)
{
	size_t n;
	const char *w = word(&at, &n), *eq = memchr(w, '=', n);
	CLEAN_FREE char *name = xstrndup(w, eq ? (size_t)(eq - w) : n);
	if (!eq || d->began || strs_has(&d->given, name))
		return;
	size_t len = n - (size_t)(eq - w) - 1;
	bool quoted = len > 1 && (eq[1] == '"' || eq[1] == '\'') && eq[len] == eq[1];
	CLEAN_FREE char *value = expand(eq + 1 + quoted, len - 2 * quoted, &d->vars);
	if (value)
		smap_set(&d->vars, name, value);
}

static const char *alias_of(const struct dockerfile *d, const char *name)
{
	char wanted[512], known[512];
	if (!d->aliases || image_ref_normalize(name, wanted, NULL))
		return NULL;

	LIST_EACH(d->aliases, const struct str_pair, alias)
		if (!image_ref_normalize(alias->key, known, NULL) && streq(known, wanted))
			return alias->value;
	return NULL;
}

static void add_context(struct dockerfile *d, const char *name, size_t n, const char *image)
{
	CLEAN_FREE char *context = xasprintf("%.*s=docker-image://%s", (int)n, name, image);
	if (d->contexts.n < 2 * BASES_MAX)
		strs_add_once(&d->contexts, context);
}

static void take_image(struct dockerfile *d, const char *w, size_t n)
{
	CLEAN_FREE char *name = expand(w, n, &d->vars);
	bool stage = !name || !*name || streq(name, "scratch") || !name[strspn(name, "0123456789")];
	for (size_t i = 0; i < d->stages.n && !stage; i++)
		stage = !strcasecmp(d->stages.v[i], name);
	if (stage)
		return;

	const char *alias = alias_of(d, name);
	if (alias) {
		/* buildah looks up the word of FROM as it is written, and that of COPY with its variables replaced. */
		add_context(d, w, n, alias);
		add_context(d, name, strlen(name), alias);
	}
	if (d->out->n < BASES_MAX)
		strs_add_once(d->out, alias ?: name);
}

static void read_from(struct dockerfile *d, const char *at)
{
	size_t n;
	const char *w = word(&at, &n);
	while (n > 2 && starts_with(w, "--"))
		w = word(&at, &n);
	take_image(d, w, n);
	w = word(&at, &n);
	if (!is(w, n, "as"))
		return;
	w = word(&at, &n);
	CLEAN_FREE char *stage = xstrndup(w, n);
	strs_add(&d->stages, stage);
}

static void read_copy(struct dockerfile *d, const char *at)
{
	size_t n;
	for (const char *w = word(&at, &n); n > 2 && starts_with(w, "--"); w = word(&at, &n))
		if (n > 7 && starts_with(w, "--from="))
			take_image(d, w + 7, n - 7);
}

void image_build_bases(const char *dockerfile, const struct str_map *aliases, struct str_list *args,
                       struct str_list *out)
{
	struct dockerfile d = { .out = out, .aliases = aliases };
	for (size_t i = 0; i + 1 < args->n; i++) {
		const char *eq = streq(args->v[i], "--build-arg") ? strchr(args->v[i + 1], '=') : NULL;
		CLEAN_FREE char *name = xstrndup(args->v[i + 1], eq ? (size_t)(eq - args->v[i + 1]) : 0);
		if (!eq)
			continue;
		strs_add(&d.given, name);
		smap_set(&d.vars, name, eq + 1);
	}
	while (*dockerfile) {
		CLEAN_FREE char *line = instruction(&dockerfile);
		const char *at = line;
		size_t n;
		const char *w = word(&at, &n);
		if (is(w, n, "arg")) {
			read_arg(&d, at);
		} else if (is(w, n, "from")) {
			read_from(&d, at);
			d.began = true;
		} else if (is(w, n, "copy")) {
			read_copy(&d, at);
		}
		skip_texts(at, &dockerfile);
	}
	for (size_t i = 0; i < d.contexts.n; i++) {
		strs_add(args, "--build-context");
		strs_add(args, d.contexts.v[i]);
	}
	smap_clear(&d.vars);
	strs_clear(&d.given);
	strs_clear(&d.stages);
	strs_clear(&d.contexts);
}

static const char *buildkit_flag(const char *at)
{
	static const char *const flags[] = { "--link",    "--parents",  "--exclude", "--checksum", "--keep-git-dir",
		                             "--network", "--security", "--device",  "--unpack",   "--start-interval" };
	size_t n;
	for (const char *w = word(&at, &n); n > 2 && starts_with(w, "--"); w = word(&at, &n))
		for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
			if (is(w, strcspn(w, "= \t\r"), flags[i]))
				return flags[i];
	return NULL;
}

const char *image_build_for_buildkit(const char *dockerfile)
{
	while (*dockerfile) {
		CLEAN_FREE char *line = instruction(&dockerfile);
		const char *at = line, *before = dockerfile;
		size_t n;
		(void)word(&at, &n);
		const char *flag = buildkit_flag(at);
		skip_texts(at, &dockerfile);
		if (flag || dockerfile != before)
			return flag ? flag : "a here-document";
	}
	return NULL;
}

/* A mount without a type is a bind mount. */
static bool has_bind_mount(const char *at)
{
	size_t n;
	for (const char *w = word(&at, &n); n > 2 && starts_with(w, "--"); w = word(&at, &n)) {
		const char *type = memmem(w, n, "type=", strlen("type="));
		if (starts_with(w, "--mount") && (!type || starts_with(type, "type=bind")))
			return true;
	}
	return false;
}

bool image_build_binds(const char *dockerfile)
{
	while (*dockerfile) {
		CLEAN_FREE char *line = instruction(&dockerfile);
		const char *at = line;
		size_t n;
		(void)word(&at, &n);
		if (has_bind_mount(at))
			return true;
		skip_texts(at, &dockerfile);
	}
	return false;
}

const char *image_build_cpp_directive(const char *dockerfile)
{
	static const char *const directives[] = { "#include ", "#define ", "#ifdef ", "#ifndef ", "#endif" };

	for (const char *line = dockerfile; *line; line += strspn(line, "\n")) {
		for (size_t i = 0; i < ARRAY_SIZE(directives); i++)
			if (starts_with(line, directives[i]))
				return directives[i];
		line += strcspn(line, "\n");
	}
	return NULL;
}
