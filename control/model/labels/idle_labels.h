/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds the labels of an object that have no effect where they are (base/spec/label_places.h). Pure.
 * Owner: keys and values are borrowed from the object.
 */
#pragma once

#include "base/core/map.h"
#include "base/spec/label_places.h"
#include "control/model/objects/common.h"

struct md_idle_label {
	const char *key, *value;
	enum label_place place;
	bool open; /* it is a guard, and the object does not have it at its right place too */
	char *text;
};
struct md_idle_labels VEC(struct md_idle_label);

/* These append to out. */
void md_idle_labels(const struct str_map *labels, enum label_place place, struct md_idle_labels *out);
/* Its own, those of its containers, and of the volumes that it mounts. */
void md_idle_labels_of_service(const struct md_service_spec *s, struct md_idle_labels *out);
void md_idle_labels_of_network(const struct md_network_spec *n, struct md_idle_labels *out);
void md_idle_labels_fini(struct md_idle_labels *l);

/* Adds the texts to warnings, which may be NULL, and empties l. */
void md_idle_labels_warn(struct md_idle_labels *l, struct str_list *warnings);
/* The same for labels of one place. */
void md_warn_of_idle_labels(const struct str_map *labels, enum label_place place, struct str_list *warnings);
