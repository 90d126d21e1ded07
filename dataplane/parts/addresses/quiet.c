/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/addresses/quiet.h"

#include "base/core/mem.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/parts/addresses/memo.h"

#define FILE_NAME "arp-settings"

/* The kernel uses the higher value of the link and of "all". */
static const struct {
	const char *name;
	uint32_t enough, value;
} settings[] = {
	{ "arp_ignore", 1, 3 },   /* answers for addresses on any link, but not for routes */
	{ "arp_announce", 2, 2 }, /* asks with its own address on the link */
};

/* name: "eth0/arp_ignore" */
static uint32_t get(const char *name)
{
	char text[16];
	CLEAN_FREE char *path = xasprintf("net/ipv4/conf/%s", name);
	return sysctl_get(path, text, sizeof(text)) ? UINT32_MAX : (uint32_t)strtoul(text, NULL, 10);
}

static int set(const char *name, uint32_t value)
{
	CLEAN_FREE char *path = xasprintf("net/ipv4/conf/%s", name);
	CLEAN_FREE char *text = xasprintf("%u", value);
	return sysctl_set(path, text);
}

static int raise_setting(const char *link, size_t i, const struct memo *before, struct memo *changed)
{
	CLEAN_FREE char *name = xasprintf("%s/%s", link, settings[i].name);
	CLEAN_FREE char *all = xasprintf("all/%s", settings[i].name);
	const struct memo_entry *was = memo_get(before, name);
	uint32_t is = get(name);
	bool low = is < settings[i].enough && get(all) < settings[i].enough;
	if (was || low)
		memo_add(changed, name, was ? was->value : is);
	return low ? set(name, settings[i].value) : 0;
}

int quiet_apply(const char *run_dir, const struct str_list *links)
{
	struct memo before = { 0 }, changed = { 0 };
	int rc = 0;
	memo_load(run_dir, FILE_NAME, &before);
	for (size_t l = 0; l < links->n; l++)
		for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
			int one = raise_setting(links->v[l], i, &before, &changed);
			rc = rc ? rc : one;
		}
	bool same = before.len == changed.len;
	for (size_t i = 0; i < before.len; i++)
		if (!memo_get(&changed, before.data[i].name)) {
			(void)!set(before.data[i].name, before.data[i].value); /* the link may be gone */
			same = false;
		}
	if (!same)
		(void)memo_save(run_dir, FILE_NAME, &changed); /* without it the settings stay as they are now */
	vec_fini(&before);
	vec_fini(&changed);
	return rc;
}
