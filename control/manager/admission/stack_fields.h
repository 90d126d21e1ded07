/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: says for each field and label of a spec who may change it, and compares two specs by that.
 *       What the tables lack is frozen, and fails tests/unit/control/manager/test_stack_limits.c. Pure.
 */
#pragma once

#include "base/core/schema.h"
#include "base/spec/label_places.h"

enum field_class {
	FIELD_UNLISTED = 1 << 0,
	FIELD_FROZEN = 1 << 1,    /* It stays as it is stored, and is absent in a new object. */
	FIELD_PRIVILEGE = 1 << 2, /* It is frozen, and if it is set, so is the whole service. */
	FIELD_OWN = 1 << 3,       /* It may name only what belongs to the stack. stack_limits.c has a rule for it. */
	FIELD_FREE = 1 << 4,
	FIELD_HARMLESS = 1 << 5, /* It is free even in a service with a privilege. */
};
constexpr unsigned FIELDS_FROZEN = FIELD_UNLISTED | FIELD_FROZEN | FIELD_PRIVILEGE;
constexpr unsigned FIELDS_NOT_HARMLESS = FIELDS_FROZEN | FIELD_OWN | FIELD_FREE;

/* These are the paths of structs. A service's spec has the path "". */
#define FIELDS_TASK "TaskTemplate"
#define FIELDS_CONTAINER FIELDS_TASK ".ContainerSpec"
#define FIELDS_MOUNT FIELDS_CONTAINER ".Mounts"
#define FIELDS_ATTACHMENT FIELDS_TASK ".Networks"
#define FIELDS_NETWORK "Network"
#define FIELDS_SECRET "Secret" /* or config */

/* parent is the path of the struct that has the field. */
enum field_class field_class_of(const char *parent, const char *name);
/* place is LABEL_SERVICE or LABEL_CONTAINER. */
enum field_class label_class_of(enum label_place place, const char *key);
/* Does the comparison go into the field's own fields? Lists are compared whole. */
bool field_is_struct(const struct sch_field *f);

/*
 * Adds the path of each field of these classes in which a and b differ. Either may be NULL, which equals an empty struct.
 * The order of a list of structs makes no difference, nor does a value that names the default.
 */
void fields_compare(const char *path, const struct schema *s, const void *a, const void *b, unsigned classes,
                    struct str_list *out);
/* Do two elements of a list have the same fields? */
bool fields_same(const char *path, const struct schema *s, const void *a, const void *b);
