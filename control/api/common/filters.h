/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the ?filters= of list and prune calls, in both encodings that clients use: {"name":{"web":true}} and
 *         {"name":["web"]}. Each kind of object has a table of its filters: the key, how a value is compared, and with
 *         which fact of the object. A filter without an entry is refused.
 * Errors: MESH_E_INVALID: not JSON, an unexpected shape, a key that is not in the table, a value the filter cannot
 *         have.
 */
#pragma once

#include "base/core/schema.h"
#include "control/api/common/handler.h"

enum filter_how {                  /* the fact's type, and when a value matches; one matching value is enough */
	          FILTER_EXACT,    /* const char *: equal to the value; NULL counts as "" */
	          FILTER_PREFIX,   /* const char *: begins with a value */
	          FILTER_PATTERN,  /* const char *: the value is a regular expression found in it */
	          FILTER_ANY,      /* struct str_list: contains the value */
	          FILTER_STARTS,   /* struct str_list: one entry begins with the value */
	          FILTER_PATTERNS, /* struct str_list: the value is a regular expression found in one entry */
	          FILTER_GLOB,     /* struct str_list of image names: the value, with * and ?, matches one */
	          FILTER_PORTS,  /* struct str_list of "80/tcp": one is in the range "80", "80/udp", "8000-8010/tcp" */
	          FILTER_LABELS, /* const struct str_map *: has every value, "k" or "k=v" */
	          FILTER_NO_LABELS, /* const struct str_map *: has none of the values */
	          FILTER_NUMBER,    /* int64_t: equal to the value */
	          FILTER_BOOL,      /* bool: equal to the value */
	          FILTER_UNTIL,     /* int64_t, ns: not later than the value, a time or a duration before now */
	          FILTER_BEFORE,    /* int64_t: less than what filters_refer found; false when it found none */
	          FILTER_SINCE,     /* int64_t: greater than that */
	          FILTER_ASKED,     /* not compared: the call reads it with filters_bool */
};
struct filter_def {
	const char *key; /* NULL ends a table */
	enum filter_how how;
	size_t fact;       /* offset in the struct of facts */
	const char *words; /* " running exited ": the allowed values; NULL: any */
};
struct filter {
	const struct filter_def *def;
	struct str_list values;
	void *patterns; /* compiled regular expressions, one for each value */
	int64_t at;     /* the time of FILTER_UNTIL, FILTER_BEFORE, FILTER_SINCE */
	bool referred;
};
struct filters {
	SCH_LIST(struct filter) all;
};

/*
 * text may be NULL or empty: no filters. now_ns: for times given as "24h". out must be zeroed; clear it also after an
 * error.
 */
[[nodiscard]] int filters_parse(const char *text, const struct filter_def *defs, int64_t now_ns, struct filters *out,
                                struct mesh_err *err);
void filters_clear(struct filters *f);
/* Reads the filters of a request. Nonzero: it has answered 400. */
[[nodiscard]] int req_filters(struct req *r, const struct filter_def *defs, struct filters *out);

/* Does the object match all filters? facts: the struct that the table's offsets belong to. */
bool filters_match(const struct filters *f, const void *facts);

/* The values of a filter, NULL when it is not given. The caller may replace them, for example names by ids. */
struct str_list *filters_get(const struct filters *f, const char *key);
/* Returns def when the filter is not given. */
bool filters_bool(const struct filters *f, const char *key, bool def);
/* Looks up the object that a filter "before" or "since" names; find returns its time. 0 without the filter. */
[[nodiscard]] int filters_refer(struct filters *f, const char *key,
                                int (*find)(void *arg, const char *value, int64_t *at, struct mesh_err *err), void *arg,
                                struct mesh_err *err);
