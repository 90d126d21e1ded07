/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Splits the text of a transaction into words. */

#include <ctype.h>

#include "dataplane/nftables/compile_int.h"

void scan_fail(struct parser *p, const char *what)
{
	if (!p->code)
		p->code = mesh_fail(p->err, MESH_E_INVALID, "nftables: %s expected in '%.*s'", what,
		                    (int)strcspn(p->line, "\n"), p->line);
	p->word.s[0] = '\0';
	p->rest = "";
}

/* A comma without a space after it belongs to its word: "@nh,96,32", "fin,rst". */
static bool is_punctuation(const char *s)
{
	return strchr("{}();\n", *s) || (s[0] == ',' && s[1] == ' ');
}

static size_t word_len(const char *s)
{
	size_t n = 0;
	if (*s == '"') {
		n = 1 + strcspn(s + 1, "\"\n");
		return n + (s[n] == '"');
	}
	while (s[n] != ' ' && !is_punctuation(s + n))
		n++;
	return n || !*s ? n : 1;
}

struct word scan_word(struct parser *p)
{
	struct word was = p->word;
	if (scan_at(p, "\n"))
		p->line = p->rest;
	p->rest += strspn(p->rest, " ");
	size_t n = word_len(p->rest);
	if (n >= sizeof(p->word.s)) {
		scan_fail(p, "a shorter word");
		return was;
	}
	memcpy(p->word.s, p->rest, n);
	p->word.s[n] = '\0';
	p->rest += n;
	return was;
}

bool scan_at(const struct parser *p, const char *word)
{
	return strcmp(p->word.s, word) == 0;
}

bool scan_take(struct parser *p, const char *words)
{
	if (p->word.s[0] != words[0])
		return false;
	struct parser ahead = *p;
	while (*words) {
		size_t n = strcspn(words, " ");
		if (strncmp(ahead.word.s, words, n) != 0 || ahead.word.s[n])
			return false;
		(void)scan_word(&ahead);
		words += n + (words[n] == ' ');
	}
	*p = ahead;
	return true;
}

void scan_need(struct parser *p, const char *words)
{
	if (!scan_take(p, words))
		scan_fail(p, *words == '\n' ? "the end of the line" : words);
}

struct word scan_name(struct parser *p)
{
	struct word name = { 0 };
	const char *s = p->word.s + (*p->word.s == '"' || *p->word.s == '@');
	if (is_punctuation(s))
		scan_fail(p, "a name");
	else
		memcpy(name.s, s, strcspn(s, "\""));
	(void)scan_word(p);
	return name;
}

struct value scan_value(struct parser *p, struct value_type t)
{
	struct value v;
	if (!value_parse(t, p->word.s, &v))
		scan_fail(p, "a value of another type");
	(void)scan_word(p);
	return v;
}

uint32_t scan_number(struct parser *p)
{
	uint32_t n;
	struct value v = scan_value(p, (struct value_type){ VALUE_INTEGER, sizeof(n), true });
	if (v.range)
		scan_fail(p, "one number");
	memcpy(&n, v.low, sizeof(n));
	return n;
}

bool scan_verdict(struct parser *p, struct verdict *out)
{
	static const struct {
		const char *word;
		int code;
	} all[] = {
		{ "accept", NF_ACCEPT }, { "drop", NF_DROP },  { "return", NFT_RETURN },
		{ "goto", NFT_GOTO },    { "jump", NFT_JUMP }, { "continue", NFT_CONTINUE },
	};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		if (!scan_take(p, all[i].word))
			continue;
		*out = (struct verdict){ all[i].code };
		if (out->code == NFT_GOTO || out->code == NFT_JUMP)
			out->chain = scan_name(p);
		return true;
	}
	return false;
}

struct nlmsghdr *compile_message(struct parser *p, int type, int flags)
{
	vec_push(&p->out->lines, p->line);
	return batch_add(&p->out->batch, p->family, type, flags);
}

void *compile_allocated(void *object)
{
	if (!object)
		abort();
	return object;
}

static uint64_t unit_ms(const char *unit)
{
	if (streq(unit, "ms"))
		return 1;
	if (streq(unit, "s"))
		return 1000;
	if (streq(unit, "m"))
		return 60'000;
	return streq(unit, "h") ? 3'600'000 : 0;
}

uint64_t scan_duration_ms(struct parser *p)
{
	char *unit;
	struct word w = scan_word(p);
	uint64_t n = strtoull(w.s, &unit, 10);

	if (!isdigit((unsigned char)w.s[0]) || !unit_ms(unit) || n > UINT32_MAX)
		scan_fail(p, "a duration");
	return n * unit_ms(unit);
}
