/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the parts of compile.h share. Private to dataplane/nftables/compile*.c.
 * Order:  compile.c (commands) calls compile_rule.c (statements), compile_set.c (sets, elements) and compile_field.c
 *         (what a rule reads of a packet); all call compile_scan.c (words).
 * Errors: the first one is kept in struct parser. From then on the text seems to be at its end.
 */
#pragma once

#include <netinet/in.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>

#include "base/core/mem.h"
#include "dataplane/nftables/compile.h"

struct word {
	char s[96];
};
struct parser {
	struct compiler *compiler;
	struct compiled *out;
	const char *line, *rest; /* the line that has word, and the text after word */
	struct word word;        /* the next one; "\n" ends a line, "" the text */
	int family;              /* NFPROTO_* of the table */
	struct word table;
	uint32_t set_id; /* the last one given out */
	int code;
	struct mesh_err *err;
};

/* ---- compile_scan.c ---- */
/* Returns the next word and goes past it. */
struct word scan_word(struct parser *p);
/* Goes past these words, separated by spaces, if they come next. scan_need: it is an error if they do not. */
bool scan_take(struct parser *p, const char *words);
void scan_need(struct parser *p, const char *words);
bool scan_at(const struct parser *p, const char *word);
/* A word without its quotes, or without the "@" of a set. */
struct word scan_name(struct parser *p);
uint32_t scan_number(struct parser *p);
/* "500ms", "60s", "3m", "3h" */
uint64_t scan_duration_ms(struct parser *p);
struct value scan_value(struct parser *p, struct value_type t);
/* Keeps an error: the text needs what in place of the next word. */
void scan_fail(struct parser *p, const char *what);

struct verdict {
	int code; /* NF_* or NFT_* */
	struct word chain;
};
/* False: no verdict comes next. */
bool scan_verdict(struct parser *p, struct verdict *out);

/* Begins a message about the table, for the present line. */
struct nlmsghdr *compile_message(struct parser *p, int type, int flags);
/* Returns an object that libnftnl has allocated; aborts without memory, as base/core/mem.h does. */
void *compile_allocated(void *object);

/* ---- compile_field.c ---- */
enum field_kind { FIELD_PAYLOAD, FIELD_META, FIELD_CT, FIELD_CT_ORIGINAL, FIELD_CT_REPLY, FIELD_ROUTE_TYPE };
struct field {
	const char *name; /* NULL: given by its offset */
	enum field_kind kind;
	uint32_t key; /* NFT_PAYLOAD_*, NFT_META_*, NFT_CT_* or NFTA_FIB_F_* */
	struct value_type type;
	uint32_t offset;
	uint8_t protocol; /* the packet must be of this IPPROTO_*; 0: of any */
	uint8_t mask;     /* the bits of a byte that the field has; 0: it has whole bytes */
};
/* False: no field comes next. */
bool scan_field(struct parser *p, struct field *out);

/* ---- compile_set.c ---- */
/* "NAME { type ...; }" */
void compile_set(struct parser *p);
/* "NAME { ELEMENT, ... }"; type: NFT_MSG_NEWSETELEM or NFT_MSG_DELSETELEM. */
void compile_elements(struct parser *p, int type);
void compile_flush_set(struct parser *p);
void compile_delete_set(struct parser *p);

struct set_ref {
	struct word name;
	uint32_t id; /* of a set without a name */
	struct set_type type;
};
/* "@NAME" */
struct set_ref compile_named_set(struct parser *p);
/* "@NAME", or "{ ELEMENT, ... }" of this type, which makes a set for one rule. */
struct set_ref compile_set_ref(struct parser *p, const struct set_type *type);

/* ---- compile_rule.c ---- */
/* The rest of the line, as a rule of the chain before the one with this handle; 0: as its last. */
void compile_rule(struct parser *p, const char *chain, uint64_t before);
