/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A negation is passed down to the matchers, and exchanges && and || on its way. */
#include "cli/traefik/rule.h"

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "cli/traefik/words.h"

struct rule_reader {
	struct arena *a;
	const char *text, *p;
	unsigned depth;
	struct mesh_err *err;
};

static int read_either(struct rule_reader *r, bool negated, struct traefik_rule *out);

static bool skip_sign(struct rule_reader *r, const char *sign)
{
	r->p += strspn(r->p, " \t\r\n");
	if (!starts_with(r->p, sign))
		return false;
	r->p += strlen(sign);
	return true;
}

static int lacks(const struct rule_reader *r, const char *what)
{
	return mesh_fail(r->err, MESH_E_INVALID, "its rule lacks %s at character %zu", what,
	                 (size_t)(r->p - r->text) + 1);
}

static int too_complex(const struct rule_reader *r)
{
	return mesh_fail(r->err, MESH_E_INVALID, "its rule is too complex: divide it among several routers");
}

static int read_argument(struct rule_reader *r, struct cv *args)
{
	CLEAN_BUF struct buf b = { 0 };
	if (!skip_sign(r, "`") && !skip_sign(r, "\""))
		return lacks(r, "a text in backticks");
	for (char quote = r->p[-1]; *r->p != quote; r->p++) {
		if (!*r->p)
			return lacks(r, "the end of a text");
		if (quote == '"' && *r->p == '\\' && *++r->p != '\\' && *r->p != '"')
			return lacks(r, "\\ or \" after a backslash");
		buf_put_u8(&b, (uint8_t)*r->p);
	}
	r->p++;
	cv_add(r->a, args, cv_str(r->a, buf_str(&b), NULL));
	return 0;
}

static int read_matcher(struct rule_reader *r, bool negated, struct traefik_rule *out)
{
	struct traefik_matcher *m = arena_alloc(r->a, sizeof(*m));
	struct traefik_term *term = arena_alloc(r->a, sizeof(*term));
	size_t n = strspn(r->p, WORDS_ALPHANUMERIC);
	*m = (struct traefik_matcher){ words_lower(r->a, arena_str(r->a, r->p, n)), negated,
		                       cv_new(r->a, CV_LIST, NULL) };
	*term = (struct traefik_term){ { m }, 1 };
	*out = (struct traefik_rule){ { term }, 1 };
	r->p += n;
	if (!n || !skip_sign(r, "("))
		return lacks(r, n ? "(" : "a matcher");
	do {
		if (read_argument(r, m->args))
			return MESH_E_INVALID;
	} while (skip_sign(r, ","));
	return skip_sign(r, ")") ? 0 : lacks(r, ")");
}

static int read_factor(struct rule_reader *r, bool negated, struct traefik_rule *out)
{
	while (skip_sign(r, "!"))
		negated = !negated;
	if (!skip_sign(r, "("))
		return read_matcher(r, negated, out);
	if (++r->depth > TRAEFIK_DEPTH_MAX)
		return too_complex(r);
	if (read_either(r, negated, out))
		return MESH_E_INVALID;
	r->depth--;
	return skip_sign(r, ")") ? 0 : lacks(r, ")");
}

/* Is the term one matcher that holds for any of its arguments? */
static bool is_choice(const struct traefik_term *t)
{
	return t->n == 1 && !t->v[0]->negated &&
	       words_have("host hostsni clientip method path pathprefix", t->v[0]->name);
}

static int unite(struct rule_reader *r, struct traefik_rule *to, const struct traefik_rule *more)
{
	for (size_t i = 0; i < more->n; i++) {
		const struct traefik_term *last = to->v[to->n - 1], *t = more->v[i];
		if (is_choice(last) && is_choice(t) && streq(last->v[0]->name, t->v[0]->name)) {
			CV_EACH(t->v[0]->args, it)
				cv_add(r->a, last->v[0]->args, it->v);
			continue;
		}
		if (to->n == TRAEFIK_TERMS_MAX)
			return too_complex(r);
		to->v[to->n++] = t;
	}
	return 0;
}

static int intersect(struct rule_reader *r, struct traefik_rule *to, const struct traefik_rule *more)
{
	const struct traefik_rule left = *to;
	if (left.n * more->n > TRAEFIK_TERMS_MAX)
		return too_complex(r);
	for (to->n = 0; to->n < left.n * more->n; to->n++) {
		const struct traefik_term *right = more->v[to->n % more->n];
		struct traefik_term *t = arena_alloc(r->a, sizeof(*t));
		*t = *left.v[to->n / more->n];
		if (t->n + right->n > TRAEFIK_MATCHERS_MAX)
			return too_complex(r);
		for (size_t i = 0; i < right->n; i++)
			t->v[t->n++] = right->v[i];
		to->v[to->n] = t;
	}
	return 0;
}

static int read_both(struct rule_reader *r, bool negated, struct traefik_rule *out)
{
	struct traefik_rule next = { 0 };
	if (read_factor(r, negated, out))
		return MESH_E_INVALID;
	while (skip_sign(r, "&&"))
		if (read_factor(r, negated, &next) || (negated ? unite : intersect)(r, out, &next))
			return MESH_E_INVALID;
	return 0;
}

static int read_either(struct rule_reader *r, bool negated, struct traefik_rule *out)
{
	struct traefik_rule next = { 0 };
	if (read_both(r, negated, out))
		return MESH_E_INVALID;
	while (skip_sign(r, "||"))
		if (read_both(r, negated, &next) || (negated ? intersect : unite)(r, out, &next))
			return MESH_E_INVALID;
	return 0;
}

int traefik_rule_parse(struct arena *a, const char *text, struct traefik_rule *out, struct mesh_err *err)
{
	struct rule_reader r = { .a = a, .text = text, .p = text, .err = err };
	if (strlen(text) > TRAEFIK_RULE_MAX)
		return too_complex(&r);
	if (read_either(&r, false, out))
		return MESH_E_INVALID;
	return *r.p ? lacks(&r, "&& or ||") : 0;
}
