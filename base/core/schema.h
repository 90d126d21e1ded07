/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   one table for each struct describes its fields. The binary encoding (Raft log, snapshots, frames between
 *         nodes), JSON (control/model/json.h), deep copy, comparison and freeing all use it.
 * Format: the binary form is a sequence of (varint tag << 3 | wire type) and value, as in protobuf: 0 varint (zigzag
 *         for signed), 1 eight bytes little endian, 2 length and bytes. Zero values are left out and unknown tags are
 *         skipped, so that versions of meshd can be mixed.
 * Owner:  an object owns every char *, list and pointer that its table names. sch_clear frees them and zeroes the
 *         struct, but does not free the struct itself.
 * Errors: sch_decode limits depth, counts and lengths of foreign bytes, and returns MESH_E_CORRUPT.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/buf.h"
#include "base/core/err.h"

/* Values that may be absent, which is not the same as zero. */
struct opt_i64 {
	bool set;
	int64_t v;
};
struct opt_u64 {
	bool set;
	uint64_t v;
};
struct opt_bool {
	bool set;
	bool v;
};
/* A list of strings; pairs in the order they were given (labels, options); a string of bytes. */
struct str_list {
	char **v;
	size_t n;
};
struct str_pair {
	char *key, *value;
};
struct str_map {
	struct str_pair *v;
	size_t n;
};
struct bytes {
	uint8_t *p;
	size_t n;
};
/* A list of structs: v points to n consecutive objects of the sub-schema. Declared per type. */
#define SCH_LIST(type)                                                                                                 \
	struct {                                                                                                       \
		type *v;                                                                                               \
		size_t n;                                                                                              \
	}

enum sch_type : uint8_t {
	SCH_BOOL,     /* bool */
	SCH_U8,       /* uint8_t */
	SCH_U16,      /* uint16_t */
	SCH_U32,      /* uint32_t */
	SCH_U64,      /* uint64_t */
	SCH_I64,      /* int64_t */
	SCH_F64,      /* double */
	SCH_TIME,     /* int64_t ns since 1970; RFC 3339 in JSON */
	SCH_OPT_I64,  /* struct opt_i64 */
	SCH_OPT_U64,  /* struct opt_u64 */
	SCH_OPT_BOOL, /* struct opt_bool */
	SCH_STR,      /* char *, NULL = empty */
	SCH_ID,       /* char[26] or an id struct */
	SCH_ENUM,     /* an enum of the size of int; names in .names, text in JSON */
	SCH_BYTES,    /* struct bytes; base64 in JSON */
	SCH_STRS,     /* struct str_list */
	SCH_MAP,      /* struct str_map */
	SCH_OBJ,      /* embedded struct of .sub */
	SCH_PTR,      /* pointer to struct of .sub, NULL = absent */
	SCH_LIST_OF,  /* SCH_LIST(struct of .sub) */
	SCH_BIT,      /* the bit .mask of an enum; it is encoded as a bool */
};

enum sch_flag {
	SCH_ALWAYS = 1 << 0,   /* JSON: written even if empty ({} / [] / "" / 0) */
	SCH_NULL = 1 << 1,     /* JSON: written as null if empty */
	SCH_INTERNAL = 1 << 2, /* not part of the JSON */
	SCH_READONLY = 1 << 3, /* JSON: written, ignored when read */
	SCH_SECRET = 1 << 4,   /* JSON: read, never written */
	SCH_INLINE = 1 << 5,   /* SCH_OBJ: its fields become members of the parent's JSON object */
};
/* Flag of a field that programs below this level do not know (store_level in control/manager/store/store.h). */
#define SCH_SINCE(level) ((level) << 8)

struct sch_enum {
	const char *const *names; /* text of each value; NULL entry = not a value */
	size_t n;
};

struct schema;
struct sch_field {
	uint16_t tag; /* unique in its schema, never reused */
	enum sch_type type;
	uint16_t flags;
	const char *name; /* JSON key */
	size_t off;
	const struct schema *sub;
	const struct sch_enum *names;
	unsigned mask;
};
struct schema {
	const char *name; /* for error messages */
	size_t size;
	const struct sch_field *fields;
	size_t n;
};

/*
 * The table of struct md_x is written with  #define T md_x  and one line for each field:
 *   SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS), SF_OBJ(2, "Spec", spec, md_spec, 0), ...);
 * A row whose type is not that of its member does not compile.
 */
#define SF(tag_, type_, json_, member_, flags_)                                                                        \
	SF_ROW(tag_, SCH_##type_, json_, member_, flags_, SCH_HOLDS_##type_(SCH_MEMBER(member_)))
#define SF_ENUM(tag_, json_, member_, names_, flags_)                                                                  \
	SF_ROW(tag_, SCH_ENUM, json_, member_, flags_, SCH_HOLDS_ENUM(SCH_MEMBER(member_)), .names = (names_))
/* The member is an int whose values have names, such as the kernel's number of a protocol. */
#define SF_NAMED(tag_, json_, member_, names_, flags_)                                                                 \
	SF_ROW(tag_, SCH_ENUM, json_, member_, flags_, SCH_IS(SCH_MEMBER(member_), int), .names = (names_))
#define SF_BIT(tag_, json_, member_, mask_, flags_)                                                                    \
	SF_ROW(tag_, SCH_BIT, json_, member_, flags_, SCH_HOLDS_ENUM(SCH_MEMBER(member_)), .mask = (mask_))
/* The member is a struct md_x, a pointer to one, or a list of them, and md_x_schema describes it. */
#define SF_OBJ(tag_, json_, member_, struct_, flags_)                                                                  \
	SF_SUB(tag_, OBJ, json_, member_, struct_, &struct_##_schema, flags_)
#define SF_PTR(tag_, json_, member_, struct_, flags_)                                                                  \
	SF_SUB(tag_, PTR, json_, member_, struct_, &struct_##_schema, flags_)
#define SF_LIST(tag_, json_, member_, struct_, flags_)                                                                 \
	SF_SUB(tag_, LIST_OF, json_, member_, struct_, &struct_##_schema, flags_)
/* This takes a schema of another name, for a struct that has several. */
#define SF_SUB(tag_, type_, json_, member_, struct_, sub_, flags_)                                                     \
	SF_ROW(tag_, SCH_##type_, json_, member_, flags_, SCH_HOLDS_##type_(SCH_MEMBER(member_), struct struct_),      \
	       .sub = (sub_))

#define SF_ROW(tag_, type_, json_, member_, flags_, fits_, ...)                                                        \
	{ .tag = (tag_),                                                                                               \
	  .type = (type_),                                                                                             \
	  .flags = (flags_),                                                                                           \
	  .name = (json_),                                                                                             \
	  .off = SCH_OFFSET(member_, fits_),                                                                           \
	  __VA_ARGS__ }
#define SCH_OFFSET(member_, fits_)                                                                                     \
	(offsetof(struct T, member_) +                                                                                 \
	 0 * sizeof(struct {                                                                                           \
		 static_assert(fits_, "the type in this row is not the type of the member " #member_);                 \
		 char unused;                                                                                          \
	 }))
#define SCH_MEMBER(member_) (((struct T *)nullptr)->member_)
#define SCH_IS(m, type) _Generic(&(m), typeof(type) *: true, default: false)

#define SCH_HOLDS_BOOL(m) SCH_IS(m, bool)
#define SCH_HOLDS_U8(m) SCH_IS(m, uint8_t)
#define SCH_HOLDS_U16(m) SCH_IS(m, uint16_t)
#define SCH_HOLDS_U32(m) SCH_IS(m, uint32_t)
#define SCH_HOLDS_U64(m) SCH_IS(m, uint64_t)
#define SCH_HOLDS_I64(m) SCH_IS(m, int64_t)
#define SCH_HOLDS_F64(m) SCH_IS(m, double)
#define SCH_HOLDS_TIME(m) SCH_IS(m, int64_t)
#define SCH_HOLDS_OPT_I64(m) SCH_IS(m, struct opt_i64)
#define SCH_HOLDS_OPT_U64(m) SCH_IS(m, struct opt_u64)
#define SCH_HOLDS_OPT_BOOL(m) SCH_IS(m, struct opt_bool)
#define SCH_HOLDS_STR(m) SCH_IS(m, char *)
#define SCH_HOLDS_ID(m) (sizeof(m) == sizeof(char[26]) && alignof(typeof(m)) == 1)
#define SCH_HOLDS_BYTES(m) SCH_IS(m, struct bytes)
#define SCH_HOLDS_STRS(m) SCH_IS(m, struct str_list)
#define SCH_HOLDS_MAP(m) SCH_IS(m, struct str_map)
#define SCH_HOLDS_OBJ(m, type) SCH_IS(m, type)
#define SCH_HOLDS_PTR(m, type) SCH_IS(m, type *)
#define SCH_HOLDS_LIST_OF(m, type)                                                                                     \
	(SCH_IS((m).v, type *) && SCH_IS((m).n, size_t) && sizeof(m) == sizeof(struct str_list))
/* An enum is compatible with its underlying type. Unlike that type, it is not compatible with another enum. */
enum sch_any_int : int { SCH_ANY_INT };
enum sch_any_unsigned : unsigned { SCH_ANY_UNSIGNED };
#define SCH_HOLDS_ENUM(m)                                                                                              \
	((SCH_IS(m, int) && !SCH_IS(m, enum sch_any_int)) || (SCH_IS(m, unsigned) && !SCH_IS(m, enum sch_any_unsigned)))

/* These define the schema of struct T from its fields. The first names it T_schema. */
#define SCHEMA(...) SCHEMA_AS(SCH_NAME(T), __VA_ARGS__)
#define SCHEMA_AS(var_, ...)                                                                                           \
	const struct schema var_ = { .name = SCH_TEXT(T),                                                              \
		                     .size = sizeof(struct T),                                                         \
		                     .fields = (const struct sch_field[]){ __VA_ARGS__ },                              \
		                     .n = sizeof((struct sch_field[]){ __VA_ARGS__ }) / sizeof(struct sch_field) }
#define SCH_NAME(type_) SCH_NAME_(type_)
#define SCH_NAME_(type_) type_##_schema
#define SCH_TEXT(type_) SCH_TEXT_(type_)
#define SCH_TEXT_(type_) #type_

/* These two read and write a field of the type SCH_BIT, whose member is at p. */
static inline bool sch_bit(const struct sch_field *f, const void *p)
{
	return *(const unsigned *)p & f->mask;
}
static inline void sch_bit_set(const struct sch_field *f, void *p, bool value)
{
	unsigned *bits = p;
	*bits = value ? *bits | f->mask : *bits & ~f->mask;
}

/* sch_new allocates a zeroed object. sch_free clears and frees it; NULL is allowed. */
void *sch_new(const struct schema *s);
void sch_free(const struct schema *s, void *obj);
void sch_clear(const struct schema *s, void *obj);
/* Overwrites dst without clearing it first. */
void sch_copy(const struct schema *s, void *dst, const void *src);
void sch_replace(const struct schema *s, void *dst, const void *src); /* clears dst first */
void *sch_dup(const struct schema *s, const void *src);
bool sch_equal(const struct schema *s, const void *a, const void *b);
/* Is every field zero or empty? */
bool sch_empty(const struct schema *s, const void *obj);
/* Is this field of obj zero or empty? */
bool sch_field_empty(const struct sch_field *f, const void *obj);
/* The name of a field that is not empty and that programs of this level do not know, or NULL. */
const char *sch_newer(const struct schema *s, const void *obj, unsigned level);

void sch_encode(const struct schema *s, const void *obj, struct buf *out);
/* obj must be zeroed. Clear it also after an error. */
[[nodiscard]] int sch_decode(const struct schema *s, void *obj, const void *p, size_t n);

/* Appends a zeroed element to a SCH_LIST and returns it. size: that of an element. */
void *sch_list_add(void *list, size_t size);
#define LIST_ADD(l) ((typeof((l)->v))sch_list_add((l), sizeof(*(l)->v)))
/* Frees a list whose elements have this schema, and leaves it empty. */
void sch_list_clear(const struct schema *s, void *list);

void strs_add(struct str_list *l, const char *s);
void strs_addf(struct str_list *l, const char *fmt, ...) MESH_PRINTF(2, 3);
void strs_add_all(struct str_list *l, const struct str_list *from);
/* Adds s unless the list has it. */
void strs_add_once(struct str_list *l, const char *s);
void strs_clear(struct str_list *l);
#define CLEAN_STRS __attribute__((cleanup(strs_clear)))
bool strs_has(const struct str_list *l, const char *s);
/* Do two lists without duplicates have the same strings, in any order? */
bool strs_same_set(const struct str_list *a, const struct str_list *b);
/* Sorts in byte order. */
void strs_sort(struct str_list *l);
/* Appends the strings to b, with between among them. */
void strs_put(struct buf *b, const struct str_list *l, const char *between);
/* NULL when absent. */
const char *smap_get(const struct str_map *m, const char *key);
void smap_set(struct str_map *m, const char *key, const char *value);
void smap_set_all(struct str_map *m, const struct str_map *from);
void smap_clear(struct str_map *m);
#define CLEAN_SMAP __attribute__((cleanup(smap_clear)))
void bytes_set(struct bytes *b, const void *p, size_t n);
bool bytes_equal(const struct bytes *a, const struct bytes *b);
/* Frees the old string and stores a copy of s. */
void str_set(char **dst, const char *s);

/* Index of text in an enum, or -1. The empty string is value 0 when allow_empty. */
int sch_enum_parse(const struct sch_enum *e, const char *text);

/* Declares a zeroed struct that is cleared at the end of its scope: SCH_LOCAL(md_node, n). */
#define SCH_LOCAL(type, name)                                                                                          \
	struct type name = { 0 };                                                                                      \
	__attribute__((cleanup(sch_clean_local), unused)) struct sch_local name##_local = { &type##_schema, &name }
struct sch_local {
	const struct schema *schema;
	void *obj;
};
static inline void sch_clean_local(struct sch_local *l)
{
	sch_clear(l->schema, l->obj);
}

/* Visits the elements of a list by their addresses. The list must not change meanwhile. */
#define LIST_EACH(l, type, x) for (type *x = (l)->v, *x##_end = x + (l)->n; x != x##_end; x++)
