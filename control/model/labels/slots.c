/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/slots.h"

#include <ctype.h>
#include <stdlib.h>

#include "control/model/objects/service.h"

#define SKIPPED_MAX 64
#define NUMBER_MAX 1000000

struct skipped {
	uint64_t v[SKIPPED_MAX];
	size_t n;
};

static bool parse(const char *text, struct skipped *out)
{
	for (out->n = 0; out->n < SKIPPED_MAX && isdigit((unsigned char)*text);) {
		char *end;
		uint64_t number = strtoull(text, &end, 10);
		if (!number || number > NUMBER_MAX)
			return false;

		out->v[out->n++] = number;
		if (*end != ',')
			return !*end;
		text = end + 1;
	}
	return false;
}

int md_skip_validate(const char *value, struct mesh_err *err)
{
	struct skipped skipped;
	if (parse(value, &skipped))
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "label " MD_LABEL_SKIP ": '%.100s' is not a list of at most %d slot numbers, such as 1,4",
	                 value, SKIPPED_MAX);
}

bool md_slot_is_skipped(const struct str_map *labels, uint64_t slot)
{
	const char *value = smap_get(labels, MD_LABEL_SKIP);
	struct skipped skipped;
	if (!value || !parse(value, &skipped))
		return false;

	for (size_t i = 0; i < skipped.n; i++)
		if (skipped.v[i] == slot)
			return true;
	return false;
}

uint64_t md_service_last_slot(const struct md_service *svc)
{
	uint64_t last = md_service_wanted(svc);
	if (!smap_get(&svc->spec.labels, MD_LABEL_SKIP))
		return last;

	for (uint64_t slot = 1; slot <= last && slot <= NUMBER_MAX; slot++)
		last += md_slot_is_skipped(&svc->spec.labels, slot);
	return last;
}

bool md_service_has_slot(const struct md_service *svc, uint64_t slot)
{
	return slot <= md_service_last_slot(svc) && !md_slot_is_skipped(&svc->spec.labels, slot);
}
