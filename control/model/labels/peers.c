/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/peers.h"

#include "control/model/labels/labels.h"

#define DIGITS "0123456789"
#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyz-" DIGITS

bool md_peer_name_is_valid(const char *name)
{
	size_t n = strlen(name);

	if (n > MD_PEER_NAME_MAX || strspn(name, NAME_LETTERS) != n || strspn(name, DIGITS) == n)
		return false;
	return name[0] != '-' && name[n - 1] != '-';
}

const char *md_peer_named(const char *text)
{
	if (!text || !starts_with(text, MD_PEER_PREFIX))
		return NULL;

	const char *name = text + strlen(MD_PEER_PREFIX);
	return strspn(name, DIGITS) < strcspn(name, ":") ? name : NULL;
}

bool md_allows_call_to_peer(const struct str_map *labels, const char *called, uint32_t port)
{
	struct md_labels parsed;
	bool allows = false;

	(void)md_labels_parse(labels, &parsed, NULL); /* An invalid label has no rules. */
	LIST_EACH(&parsed.to.part, const struct md_policy_rule, r)
		allows |= streq(r->service, called) && (!r->port || r->port == port);
	md_labels_fini(&parsed);
	return allows;
}
