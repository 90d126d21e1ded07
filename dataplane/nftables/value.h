/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the types of nftables that our rules use, and their values as text and as the kernel holds them. Pure.
 */
#pragma once

#include "base/core/buf.h"

#define VALUE_MAX 16
#define TUPLE_PARTS 4
#define TUPLE_MAX (TUPLE_PARTS * VALUE_MAX)

/* The numbers are those of nft(8), which finds them in a set and lists its elements accordingly. */
enum value_id {
	VALUE_INTEGER = 4,
	VALUE_IPV4 = 7,
	VALUE_IPV6 = 8,
	VALUE_MAC = 9,
	VALUE_PROTOCOL = 12,
	VALUE_PORT = 13,
	VALUE_ICMP = 14,
	VALUE_TCP_FLAGS = 15,
	VALUE_MARK = 19,
	VALUE_CLASS = 23,
	VALUE_CT_STATE = 26,
	VALUE_CT_DIRECTION = 27,
	VALUE_CT_STATUS = 28,
	VALUE_ICMP6 = 29,
	VALUE_PACKET_TYPE = 31,
	VALUE_ROUTE_TYPE = 38,
	VALUE_IFNAME = 41,
};
struct value_type {
	enum value_id id;
	uint8_t len;
	bool host; /* in the byte order of this machine */
};
/* The type that a set's declaration names ("ipv4_addr"). False: there is none. */
bool value_type_named(const char *name, struct value_type *out);
/* Are its values bits, of which a match without an operator asks for any? */
bool value_type_is_flags(struct value_type t);

/* One value, or all from low to high: "10.0.0.0/8", "3-7", "\"mesh*\"". */
struct value {
	uint8_t low[VALUE_MAX], high[VALUE_MAX];
	bool range;
	unsigned prefix; /* the leading bits that all of them share; 0 for a range of numbers */
};
bool value_parse(struct value_type t, const char *word, struct value *out);
/* Appends the value at low, as rules.h writes it. With high (nullable) it is a subnet. False: it has no such text. */
bool value_format(struct value_type t, const uint8_t *low, const uint8_t *high, struct buf *out);

/* Adds 1 to a big-endian number, or subtracts it. False: it wrapped around. */
bool value_next(uint8_t *p, size_t len);
bool value_previous(uint8_t *p, size_t len);

/* A concatenation. If it has several parts, each is padded to four bytes. */
struct tuple {
	struct value_type v[TUPLE_PARTS];
	size_t n;
};
size_t tuple_offset(const struct tuple *t, size_t part);
size_t tuple_len(const struct tuple *t);

struct set_type {
	struct tuple key, data; /* data has no parts in a set, and in a map of verdicts */
	bool verdicts, intervals;
};
