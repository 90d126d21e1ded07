/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What another node sends during a move of a volume, and the ACLs of an archive. The first byte says what it is. */
#include <stdlib.h>

#include "control/features/volumes/helpers/acl.c"
#include "control/features/volumes/helpers/index.c"
#include "control/features/volumes/helpers/message.c"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_message(uint32_t type, const uint8_t *p, size_t n)
{
	struct message m;
	if (!message_decode(type, p, n, &m))
		return;
	if (m.rest + m.rest_size != p + n)
		abort();
	if (type == MESSAGE_ENTRY && (strlen(m.name) > NAME_MAX || strchr(m.name, '/') || !strcmp(m.name, "..")))
		abort();
}

/* The sender follows each file's blocks to their end without a check of its own. */
static void check_index(const uint8_t *p, size_t n)
{
	struct index_table t = { 0 };
	bool valid = index_decode(&t, p, n);
	for (size_t i = 0; valid && i < t.cap; i++) {
		const struct index_block *b = t.slots[i].value ? index_blocks(t.slots[i].value) : NULL;
		while (b && b->number != INDEX_END)
			b++;
		if (b && (const uint8_t *)(b + 1) > p + n)
			abort();
	}
	free(t.slots);
}

static bool resolve(bool group, const char *name, uint32_t *id)
{
	*id = group;
	return !strcmp(name, "daemon");
}

static void check_acl(const char *text)
{
	static uint8_t first[ACL_BYTES_MAX], second[ACL_BYTES_MAX];
	static char again[ACL_TEXT_MAX];
	size_t n = acl_parse(text, resolve, first);
	if (n && (!acl_format(first, n, again) || acl_parse(again, resolve, second) != n))
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (!size)
		return 0;
	bool text = data[0] == 'a';
	uint8_t *p = calloc(1, size - 1 + text + (size == 1)); /* aligned, as a mapped index is */
	memcpy(p, data + 1, size - 1);
	if (text)
		check_acl((const char *)p);
	else if (data[0] == 'i')
		check_index(p, size - 1);
	else
		check_message(data[0], p, size - 1);
	free(p);
	return 0;
}
