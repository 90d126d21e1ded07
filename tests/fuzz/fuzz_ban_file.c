/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The file of meshctl ban --file. */
#include <assert.h>

#include "cli/swarm/blocklist.c"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char text[BAN_TEXT_MAX];
	struct ban_list bans = { 0 };
	struct mesh_err err = { 0 };
	struct ban again;
	int rc = blocklist_parse((const char *)data, size, &bans, &err);

	assert(!rc || (rc < 0 && starts_with(err.msg, "line ")));
	for (size_t i = 0; i < bans.len; i++) {
		rc = ban_parse(ban_format(&bans.data[i], text), &again, NULL);
		assert(!rc && memcmp(&again, &bans.data[i], sizeof(again)) == 0);
	}
	vec_fini(&bans);
	return 0;
}
