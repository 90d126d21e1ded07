/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/spec/routes/regex.h"

#include <ctype.h>
#include <limits.h>

#include "base/core/map.h"
#include "base/core/mem.h"

#define DIGITS "0123456789"
#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_" DIGITS
#define DEPTH_MAX 20
#define COUNT_MAX 1000
#define ATOMS_MAX 1200 /* PCRE copies a counted group, and has 64 kB for a pattern; a class takes 33 bytes */
#define NO_CHARACTER (-1)
#define LONG_COUNT 8 /* a repetition of more is a long one */
#define LEADS_MAX 32
#define GUARDED_MAX 128 /* bytes that guards repeat; a pattern must fit into a command of HAProxy */

/* A part of the output. */
struct span {
	size_t at, n;
};

struct parser {
	const char *p;
	struct buf out;
	struct str_list *groups;
	const char *fault; /* the first one */
	unsigned depth;
	bool alternatives; /* outside all groups */

	bool first;                     /* nothing can have matched before this point */
	struct VEC(struct span) guards; /* the repeated characters or classes with which a match can begin */
	struct buf example;             /* a text that matches up to this point, or nearly so */
	struct str_list *leads;
};

/* What is known about a part of an expression. */
struct part {
	size_t atoms;
	bool optional; /* it can match nothing */
	bool loops;    /* one repetition without an end can be all that it matches */
};

static void fail(struct parser *s, const char *fault)
{
	if (!s->fault)
		s->fault = fault;
}

static bool skip(struct parser *s, const char *text)
{
	if (!starts_with(s->p, text))
		return false;
	s->p += strlen(text);
	return true;
}

static bool copy(struct parser *s, const char *text)
{
	if (!skip(s, text))
		return false;
	buf_puts(&s->out, text);
	return true;
}

/* Copies one character and returns it, or copies a class such as \d. */
static int character(struct parser *s)
{
	static const char classes[] = "dDwWsS", examples[] = "1aa/ a";
	bool escaped = skip(s, "\\");
	int c = (unsigned char)*s->p;
	if (c < ' ' || c > '~') {
		fail(s, c ? "write a character outside ASCII as its bytes, each as \\xHH" : "it ends too early");
		return NO_CHARACTER;
	}
	s->p++;
	if (escaped && strchr(classes, c)) {
		buf_printf(&s->out, "\\%c", c);
		buf_put_u8(&s->example, (uint8_t)examples[strchr(classes, c) - classes]);
		return NO_CHARACTER;
	}
	if (escaped && c == 'x' && isxdigit((unsigned char)s->p[0]) && isxdigit((unsigned char)s->p[1])) {
		c = (int)strtol((char[]){ s->p[0], s->p[1], 0 }, NULL, 16);
		s->p += 2;
	} else if (escaped && strchr("tnr", c)) {
		c = c == 't' ? '\t' : c == 'n' ? '\n' : '\r';
	} else if (escaped && isalnum(c)) {
		fail(s, "the escapes are \\d \\w \\s \\b, their capitals, \\A \\z \\t \\n \\r and \\xHH");
	}
	buf_printf(&s->out, c && strchr(WORD "/", c) ? "%c" : "\\x%02x", c);
	buf_put_u8(&s->example, (uint8_t)c);
	return c;
}

static void named_class(struct parser *s)
{
	static const char *const names[] = { "[:alnum:]", "[:alpha:]", "[:digit:]", "[:lower:]", "[:punct:]",
		                             "[:space:]", "[:upper:]", "[:word:]",  "[:xdigit:]" };
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (copy(s, names[i]))
			return;
	fail(s, "no class has this name");
}

static void class_members(struct parser *s)
{
	size_t example = s->example.len;
	bool negated = copy(s, "^");
	do {
		if (starts_with(s->p, "[:")) {
			named_class(s);
			continue;
		}
		int low = character(s);
		if (low != NO_CHARACTER && !starts_with(s->p, "-]") && copy(s, "-") && character(s) < low)
			fail(s, "a range must end with a character that is not before its first");
	} while (!s->fault && !copy(s, "]"));

	uint8_t member = negated || s->example.len == example ? 'a' : s->example.data[example];
	s->example.len = example;
	buf_put_u8(&s->example, member);
}

static void capture(struct parser *s)
{
	bool named = skip(s, "?P<") || skip(s, "?<");
	CLEAN_FREE char *name = xstrndup(s->p, named ? strspn(s->p, WORD) : 0);
	s->p += strlen(name);
	if (named ? !*name || !skip(s, ">") : *s->p == '?')
		fail(s, "a group is (...), (?:...), (?i:...) or (?P<name>...), and the only flag is (?i)");
	strs_add(s->groups, name);
	if (s->groups->n > DOOR_GROUPS_MAX)
		fail(s, "more than 16 groups capture: write the others as (?:...)");
}

static struct part alternatives(struct parser *s);

static struct part group(struct parser *s)
{
	if (!copy(s, "?:") && !copy(s, "?i:") && !copy(s, "?-i:"))
		capture(s);
	if (++s->depth > DEPTH_MAX)
		fail(s, "its groups are nested too deeply");
	struct part inside = alternatives(s);
	s->depth--;
	if (!copy(s, ")"))
		fail(s, "a ) is missing");
	return inside;
}

/* The length of the repetition at p; 0: there is none. max gets -1 if it has no end. */
static size_t repetition(const char *p, long *min, long *max)
{
	char *end;
	*min = *p == '+';
	*max = *p == '?' ? 1 : -1;
	if (*p != '{' || !isdigit((unsigned char)p[1]))
		return *p && strchr("*+?", *p);
	*min = *max = strtol(p + 1, &end, 10);
	if (*end == ',') {
		end++;
		*max = isdigit((unsigned char)*end) ? strtol(end, &end, 10) : -1;
	}
	return *end == '}' ? (size_t)(end - p) + 1 : 0;
}

static struct part repeated(struct parser *s, struct part one)
{
	long min, max;
	size_t n = repetition(s->p, &min, &max);
	if (!n)
		return one;
	if (min > COUNT_MAX || max > COUNT_MAX || (max >= 0 && max < min))
		fail(s, "a count is {MIN,MAX}, of 1000 at most");
	if (one.loops && (max < 0 || max > 1))
		fail(s, "a repetition of a repetition, such as (a+)+, takes too long to match: repeat once");
	if (s->fault)
		return one;
	buf_put(&s->out, s->p, n);
	s->p += n;
	copy(s, "?");
	size_t copies = one.atoms > 1 ? (size_t)(max > 0 ? max : min + 1) : 1;
	return (struct part){ one.atoms * copies, one.optional || !min, one.loops || max < 0 };
}

/* Copies an anchor. PCRE's "$" would also match before a last newline. */
static bool assertion(struct parser *s)
{
	if (*s->p != '^' && *s->p != '$')
		return copy(s, "\\A") || copy(s, "\\z") || copy(s, "\\b") || copy(s, "\\B");
	buf_puts(&s->out, *s->p++ == '^' ? "\\A" : "\\z");
	return true;
}

/* Returns the most that the piece before s->p may be repeated; LONG_MAX: there is no end. */
static long most_of(const struct parser *s)
{
	long min, max;
	if (!repetition(s->p, &min, &max))
		return 1;
	return max < 0 ? LONG_MAX : max;
}

static void add_lead(struct parser *s, size_t length)
{
	CLEAN_FREE char *lead = xstrndup(buf_str(&s->example), length);
	if (length && s->leads->n < LEADS_MAX)
		strs_add_once(s->leads, lead);
}

static struct part group_piece(struct parser *s)
{
	size_t guards = s->guards.len, example = s->example.len;
	struct part one = group(s);
	if (most_of(s) > 1) /* its next round does not begin the match */
		s->guards.len = guards;
	if (most_of(s) > LONG_COUNT)
		add_lead(s, example);
	return repeated(s, one);
}

static struct part character_piece(struct parser *s)
{
	size_t at = s->out.len, example = s->example.len;
	long min, max;
	if (repetition(s->p, &min, &max))
		fail(s, "nothing is there to repeat; any text is .*");
	else if (copy(s, "["))
		class_members(s);
	else if (copy(s, "."))
		buf_put_u8(&s->example, 'a');
	else
		character(s);

	long most = most_of(s);
	if (s->first && most == LONG_MAX)
		vec_push(&s->guards, ((struct span){ at, s->out.len - at }));
	struct part all = repeated(s, (struct part){ .atoms = 1 });
	if (most <= LONG_COUNT)
		return all;

	add_lead(s, example);
	buf_puts(&s->out, "(?:)"); /* PCRE would give back characters up to the next literal in one step */
	return all;
}

static struct part piece(struct parser *s)
{
	struct part one = { .atoms = 1, .optional = true };
	if (copy(s, "(?i)") || copy(s, "(?-i)"))
		return one;
	if (!assertion(s))
		one = copy(s, "(") ? group_piece(s) : character_piece(s);
	s->first = false;
	return one;
}

static struct part sequence(struct parser *s)
{
	struct part all = { .atoms = 1, .optional = true };
	while (!s->fault && *s->p && *s->p != '|' && *s->p != ')') {
		struct part next = piece(s);
		all.loops = (all.loops && next.optional) || (all.optional && next.loops);
		all.optional &= next.optional;
		all.atoms += next.atoms;
	}
	return all;
}

static struct part alternatives(struct parser *s)
{
	bool first = s->first;
	size_t example = s->example.len;
	struct part all = sequence(s);
	while (!s->fault && copy(s, "|")) {
		s->first = first;
		s->example.len = example;
		struct part next = sequence(s);
		all = (struct part){ all.atoms + next.atoms, all.optional || next.optional, all.loops || next.loops };
		s->alternatives |= !s->depth;
	}
	if (++all.atoms > ATOMS_MAX)
		fail(s, "it is too large: use smaller counts for groups");
	return all;
}

/*
 * If a match begins with a run of some characters, the leftmost one begins where that run does. Without a guard that says
 * so, PCRE would read the run anew from each of its characters.
 */
static void put_guarded(const struct parser *s, struct buf *out)
{
	size_t done = 0, repeated = 0;
	VEC_EACH(&s->guards, const struct span, g) {
		if ((repeated += g->n) > GUARDED_MAX)
			break;
		buf_put(out, s->out.data + done, g->at - done);
		buf_printf(out, "(?<!%.*s)", (int)g->n, (const char *)s->out.data + g->at);
		done = g->at;
	}
	if (done < s->out.len)
		buf_put(out, s->out.data + done, s->out.len - done);
}

int door_regex_parse(const char *text, struct door_regex *out, struct mesh_err *err)
{
	struct parser s = { .p = text, .groups = &out->groups, .first = true, .leads = &out->leads };
	*out = (struct door_regex){ 0 };
	if (!*text || strlen(text) > DOOR_REGEX_MAX)
		return mesh_fail(err, MESH_E_INVALID, "a regular expression has 1 to %d characters", DOOR_REGEX_MAX);
	alternatives(&s);
	if (*s.p)
		fail(&s, "a ( is missing");
	bool anchored = !s.alternatives && (*text == '^' || starts_with(text, "(?i)^"));
	buf_printf(&out->pcre, "(%s)(", anchored ? "" : ".*?");
	put_guarded(&s, &out->pcre);
	buf_puts(&out->pcre, ")");
	buf_fini(&s.out);
	buf_fini(&s.example);
	vec_fini(&s.guards);
	if (s.fault)
		return mesh_fail(err, MESH_E_INVALID, "regular expression '%.200s', near character %td: %s", text,
		                 s.p - text + 1, s.fault);
	return 0;
}

void door_regex_fini(struct door_regex *r)
{
	buf_fini(&r->pcre);
	strs_clear(&r->groups);
	strs_clear(&r->leads);
}

/* A number above those of the groups if none has the name. */
static size_t group_number(const struct door_regex *r, const char *name)
{
	size_t i = 0;
	if (!name[strspn(name, DIGITS)])
		return strtoul(name, NULL, 10);
	while (i < r->groups.n && !streq(r->groups.v[i], name))
		i++;
	return i + 1;
}

int door_regex_replacement(const struct door_regex *r, const char *text, struct buf *out, struct mesh_err *err)
{
	for (const char *p = text; *p; p++) {
		if (*p != '$') {
			buf_put(out, p, 1);
			continue;
		}
		size_t braces = p[1] == '{', n = strspn(p + 1 + braces, WORD);
		if (!n || (braces && p[2 + n] != '}')) {
			buf_puts(out, "${}");
			p += p[1] == '$';
			continue;
		}
		CLEAN_FREE char *name = xstrndup(p + 1 + braces, n);
		size_t number = group_number(r, name);
		if (number > r->groups.n)
			return mesh_fail(
				err, MESH_E_INVALID,
				"the expression has no group '%.40s'; before a letter or digit, write ${1} for $1",
				name);
		buf_printf(out, "${%zu}", number);
		p += n + 2 * braces;
	}
	return 0;
}
