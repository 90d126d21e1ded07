/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/routes/split.h"

#include <strings.h>

#include "base/core/mem.h"
#include "base/net/ip_addr.h"

#define ALNUM "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static const struct {
	const char *label, *form;
	char separator; /* of name and value */
} kinds[DOOR_MATCH_MAX] = {
	[DOOR_MATCH_HEADER] = { MD_LABEL_SPLIT_HEADER, "SERVICE=NAME[:VALUE], such as web-canary=X-Canary:yes", ':' },
	[DOOR_MATCH_COOKIE] = { MD_LABEL_SPLIT_COOKIE, "SERVICE=NAME[=VALUE], such as web-canary=beta=1", '=' },
	[DOOR_MATCH_RANGE] = { MD_LABEL_SPLIT_FROM, "SERVICE=RANGE, such as web-canary=192.0.2.0/24", 0 },
};

const char *md_split_label(enum door_match match)
{
	return kinds[match].label;
}

bool md_has_split_rules(const struct str_map *labels)
{
	for (int i = 0; i < DOOR_MATCH_MAX; i++)
		if (smap_get(labels, kinds[i].label))
			return true;
	return false;
}

static bool is_word(const char *text, const char *letters, size_t max)
{
	size_t n = strspn(text, letters);
	return n && n <= max && !text[n];
}

static bool take_range(struct md_split_rule *r, const char *text)
{
	char addr[IP_ADDR_TEXT_MAX];
	struct ip_addr ip;
	unsigned prefix;
	/* An IPv4 address in IPv6's notation would have a prefix of the other protocol. */
	if (ip_addr_parse(text, &ip, &prefix) != 0 || (ip_addr_is_v4(&ip) && strchr(text, ':')))
		return false;
	bool v4 = ip_addr_is_v4(&ip);
	for (unsigned bit = prefix + (v4 ? 96 : 0); bit < 128; bit++)
		ip.b[bit / 8] &= (uint8_t)~(0x80u >> bit % 8);
	r->value = xasprintf("%s/%u", ip_addr_format(&ip, addr), prefix);
	return true;
}

static bool take_pair(struct md_split_rule *r, const char *text)
{
	const char *end = strchrnul(text, kinds[r->match].separator);
	r->name = xstrndup(text, (size_t)(end - text));
	r->value = *end ? xstrdup(end + 1) : NULL;
	return is_word(r->name, ALNUM "_.-", MD_SPLIT_NAME_MAX) &&
	       (!r->value || is_word(r->value, ALNUM "_.~+/=:@-", MD_SPLIT_VALUE_MAX));
}

/* Does a take all that b would? Of two ranges the longer prefix decides, so only the same range does. */
static bool hides(const struct md_split_rule *a, const struct md_split_rule *b)
{
	if (a->match != b->match)
		return false;
	if (a->match == DOOR_MATCH_RANGE)
		return streq(a->value, b->value);
	bool same = a->match == DOOR_MATCH_HEADER ? !strcasecmp(a->name, b->name) : streq(a->name, b->name);
	return same && (!a->value || (b->value && streq(a->value, b->value)));
}

static unsigned long prefix_of(const struct md_split_rule *r)
{
	return strtoul(strchr(r->value, '/') + 1, NULL, 10);
}

/* Moves the last rule, a range, before the ranges with shorter prefixes. */
static void sort_in(struct md_split_rules *rules)
{
	struct md_split_rule *v = rules->part.v;
	for (size_t i = rules->part.n - 1;
	     i && v[i - 1].match == DOOR_MATCH_RANGE && prefix_of(&v[i - 1]) < prefix_of(&v[i]); i--) {
		struct md_split_rule shorter = v[i - 1];
		v[i - 1] = v[i];
		v[i] = shorter;
	}
}

static int add_rule(struct md_split_rules *rules, enum door_match match, const char *part, struct mesh_err *err)
{
	const char *label = kinds[match].label, *eq = strchr(part, '=');
	struct md_split_rule *r = LIST_ADD(&rules->part);
	*r = (struct md_split_rule){ .match = (int)match, .service = xstrndup(part, eq ? (size_t)(eq - part) : 0) };
	if (!eq || !is_word(r->service, ALNUM "_.-", SIZE_MAX) || (match == DOOR_MATCH_RANGE && !take_range(r, eq + 1)))
		return mesh_fail(err, MESH_E_INVALID, "label %s: '%.200s' is not %s", label, part, kinds[match].form);
	if (match != DOOR_MATCH_RANGE && !take_pair(r, eq + 1))
		return mesh_fail(
			err, MESH_E_INVALID,
			"label %s: '%.200s' is not %s. A name has 1 to %d letters, digits and _.- and a value 1 "
			"to %d letters, digits and _.~+/=:@-",
			label, part, kinds[match].form, MD_SPLIT_NAME_MAX, MD_SPLIT_VALUE_MAX);
	for (const struct md_split_rule *before = rules->part.v; before < r; before++)
		if (hides(before, r))
			return mesh_fail(
				err, MESH_E_INVALID,
				"label %s: '%.200s' would get nobody: an earlier part gives the same clients to "
				"'%.100s'",
				label, part, before->service);
	if (match == DOOR_MATCH_RANGE)
		sort_in(rules);
	return 0;
}

static int add_rules(struct md_split_rules *rules, enum door_match match, const char *value, struct mesh_err *err)
{
	int rc = 0, n = 0;
	for (const char *p = value + strspn(value, ", "); *p && !rc; p += strspn(p, ", ")) {
		CLEAN_FREE char *part = xstrndup(p, strcspn(p, ", "));
		if (++n > MD_SPLIT_RULES_MAX)
			return mesh_fail(err, MESH_E_INVALID, "label %s: more than %d parts", kinds[match].label,
			                 MD_SPLIT_RULES_MAX);
		rc = add_rule(rules, match, part, err);
		p += strlen(part);
	}
	return n ? rc : mesh_fail(err, MESH_E_INVALID, "label %s: empty: remove it instead", kinds[match].label);
}

int md_split_rules_parse(const struct str_map *labels, struct md_split_rules *out, struct mesh_err *err)
{
	int rc = 0;
	*out = (struct md_split_rules){ 0 };
	for (enum door_match match = 0; match < DOOR_MATCH_MAX && !rc; match++) {
		const char *value = smap_get(labels, kinds[match].label);
		rc = value ? add_rules(out, match, value, err) : 0;
	}
	return rc;
}

void md_split_rules_fini(struct md_split_rules *rules)
{
	for (size_t i = 0; i < rules->part.n; i++) {
		free(rules->part.v[i].name);
		free(rules->part.v[i].value);
		free(rules->part.v[i].service);
	}
	free(rules->part.v);
	*rules = (struct md_split_rules){ 0 };
}
