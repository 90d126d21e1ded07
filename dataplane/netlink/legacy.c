/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/legacy.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <linux/netfilter.h>
#include <linux/netfilter/xt_comment.h>
#include <linux/netfilter/xt_mark.h>
#include <linux/netfilter_ipv4/ip_tables.h>
#include <linux/netfilter_ipv6/ip6_tables.h>

#include "base/core/mem.h"

#define ENTRIES_MAX (64u << 20)
#define ENTRY_MAX 1024 /* of one that legacy_insert writes */
#define LOCK "/run/xtables.lock"

/* The protocols differ in their entries alone. The numbers of the socket options are the same, too. */
static_assert(sizeof(struct ipt_getinfo) == sizeof(struct ip6t_getinfo) &&
                      sizeof(struct ipt_get_entries) == sizeof(struct ip6t_get_entries) &&
                      sizeof(struct ipt_replace) == sizeof(struct ip6t_replace) && LEGACY_HOOKS == NF_INET_NUMHOOKS &&
                      IPT_BASE_CTL == IP6T_BASE_CTL && IPT_INV_VIA_OUT == IP6T_INV_VIA_OUT,
              "one form of requests");
static const struct layout {
	size_t size, head; /* of an entry without matches; of its addresses and devices */
	size_t out, out_mask, inverted, target_at, next_at;
	int level;
} layouts[2] = {
#define LAYOUT(entry, ip)                                                                                              \
	sizeof(struct entry), sizeof(((struct entry *)0)->ip), offsetof(struct entry, ip.outiface),                    \
		offsetof(struct entry, ip.outiface_mask), offsetof(struct entry, ip.invflags),                         \
		offsetof(struct entry, target_offset), offsetof(struct entry, next_offset)
	{ LAYOUT(ipt_entry, ip), IPPROTO_IP },
	{ LAYOUT(ip6t_entry, ipv6), IPPROTO_IPV6 },
#undef LAYOUT
};

/* ---- entries ------------------------------------------------------------------------------------- */

static size_t u16_at(const uint8_t *p)
{
	uint16_t n;
	memcpy(&n, p, sizeof(n));
	return n;
}

/* Takes the device to leave by out of a copy of an entry's head. */
static void take_out(const struct layout *l, uint8_t *head, struct legacy_entry *out)
{
	size_t n = strnlen((const char *)head + l->out, IFNAMSIZ - 1);
	if (!n || (head[l->inverted] & IPT_INV_VIA_OUT))
		return;
	snprintf(out->out, sizeof(out->out), "%.*s%s", (int)strcspn((const char *)head + l->out, "+"),
	         (const char *)head + l->out, head[l->out_mask + n] ? "" : "+");
	memset(head + l->out, 0, IFNAMSIZ);
	memset(head + l->out_mask, 0, IFNAMSIZ);
}

static void take_matches(const uint8_t *p, size_t n, struct legacy_entry *out)
{
	for (struct xt_entry_match m; n >= sizeof(m); p += m.u.match_size, n -= m.u.match_size) {
		memcpy(&m, p, sizeof(m));
		if (m.u.match_size < sizeof(m) || m.u.match_size > n)
			break;
		if (strncmp(m.u.user.name, "comment", sizeof(m.u.user.name)) != 0)
			out->conditional = true;
		else if (m.u.match_size >= sizeof(m) + sizeof(out->comment))
			memcpy(out->comment, p + sizeof(m), sizeof(out->comment) - 1);
	}
	out->conditional |= n != 0;
}

bool legacy_entry_get(const struct legacy_table *t, size_t at, struct legacy_entry *out)
{
	static const uint8_t any[sizeof(struct ip6t_entry)];
	const struct layout *l = &layouts[t->six];
	uint8_t head[sizeof(any)] = { 0 };
	struct xt_entry_target target;
	if (at > t->size || t->size - at < l->size)
		return false;
	const uint8_t *e = t->entries + at;
	size_t target_at = u16_at(e + l->target_at), size = u16_at(e + l->next_at), data = target_at + sizeof(target);
	if (size > t->size - at || target_at < l->size || data > size)
		return false;
	*out = (struct legacy_entry){ .next = at + size };
	memcpy(head, e, l->head);
	take_out(l, head, out);
	out->conditional = memcmp(head, any, l->head) != 0;
	take_matches(e + l->size, target_at - l->size, out);
	memcpy(&target, e + target_at, sizeof(target));
	memcpy(out->target, target.u.user.name, sizeof(target.u.user.name));
	if (streq(out->target, XT_ERROR_TARGET))
		memcpy(out->chain, e + data,
		       size - data < XT_FUNCTION_MAXNAMELEN ? size - data : XT_FUNCTION_MAXNAMELEN);
	if (*out->target)
		return true;
	if (size - data < sizeof(out->verdict))
		return false;
	memcpy(&out->verdict, e + data, sizeof(out->verdict));
	return true;
}

/* ---- reading ------------------------------------------------------------------------------------- */

void legacy_table_fini(struct legacy_table *t)
{
	free(t->entries);
	*t = (struct legacy_table){ 0 };
}

/* Asking for a table that is not there would make one. */
bool legacy_has(bool six, const char *table)
{
	char name[XT_TABLE_MAXNAMELEN + 2];
	bool found = false;
	FILE *f = fopen(six ? "/proc/thread-self/net/ip6_tables_names" : "/proc/thread-self/net/ip_tables_names", "re");
	while (f && !found && fgets(name, sizeof(name), f)) {
		name[strcspn(name, "\n")] = '\0';
		found = streq(name, table);
	}
	if (f)
		fclose(f);
	return found;
}

static int open_socket(bool six)
{
	return socket(six ? AF_INET6 : AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
}

int legacy_read(bool six, const char *name, struct legacy_table *out)
{
	struct ipt_getinfo info = { 0 };
	socklen_t len = sizeof(info);
	if (!legacy_has(six, name))
		return -ENOENT;
	snprintf(info.name, sizeof(info.name), "%s", name);
	CLEAN_CLOSE int fd = open_socket(six);
	if (fd < 0 || getsockopt(fd, layouts[six].level, IPT_SO_GET_INFO, &info, &len))
		return -errno;
	if (info.size > ENTRIES_MAX)
		return -E2BIG;
	len = (socklen_t)(sizeof(struct ipt_get_entries) + info.size);
	CLEAN_FREE struct ipt_get_entries *all = xcalloc(1, len);
	memcpy(all->name, info.name, sizeof(all->name));
	all->size = info.size;
	if (getsockopt(fd, layouts[six].level, IPT_SO_GET_ENTRIES, all, &len))
		return -errno;
	*out = (struct legacy_table){
		.six = six, .hooks = info.valid_hooks, .count = info.num_entries, .size = info.size
	};
	memcpy(out->name, info.name, sizeof(out->name));
	memcpy(out->first, info.hook_entry, sizeof(out->first));
	memcpy(out->last, info.underflow, sizeof(out->last));
	out->entries = xmemdup(all->entrytable, info.size);
	return 0;
}

/* ---- writing ------------------------------------------------------------------------------------- */

int legacy_lock(void)
{
	CLEAN_CLOSE int fd = open(LOCK, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
	return fd < 0 || flock(fd, LOCK_EX | LOCK_NB) ? -errno : TAKE_FD(fd);
}

/* Entries that take the place of others; one of the two lengths is zero. */
struct splice {
	size_t at, removed;
	const uint8_t *added;
	size_t added_len;
};

static uint32_t moved(const struct splice *s, size_t offset)
{
	return (uint32_t)(offset > s->at ? offset + s->added_len - s->removed : offset);
}

/* Corrects the jumps among the spliced entries. Returns how many entries come before the splice. */
static size_t move_jumps(const struct legacy_table *spliced, const struct splice *s)
{
	struct legacy_entry e;
	size_t before = 0;
	for (size_t at = 0; legacy_entry_get(spliced, at, &e); at = e.next) {
		uint8_t *p = spliced->entries + at;
		before += at < s->at;
		if (*e.target || e.verdict < 0)
			continue;
		int to = (int)moved(s, (size_t)e.verdict);
		memcpy(p + u16_at(p + layouts[spliced->six].target_at) + sizeof(struct xt_entry_target), &to,
		       sizeof(to));
	}
	return before;
}

/* A new table counts from zero. r has the counters of t; before: the number of entries before the splice. */
static int keep_counters(int fd, const struct legacy_table *t, const struct ipt_replace *r, size_t before)
{
	size_t len = sizeof(struct xt_counters_info) + r->num_entries * sizeof(struct xt_counters);
	CLEAN_FREE struct xt_counters_info *all = xcalloc(1, len);
	memcpy(all->name, r->name, sizeof(all->name));
	all->num_counters = r->num_entries;
	for (size_t i = 0; i < t->count; i++)
		if (i != before || r->num_entries > t->count)
			all->counters[i < before ? i : i + r->num_entries - t->count] = r->counters[i];
	return setsockopt(fd, layouts[t->six].level, IPT_SO_SET_ADD_COUNTERS, all, (socklen_t)len) ? -errno : 0;
}

static int replace(const struct legacy_table *t, const struct splice *s)
{
	size_t size = t->size + s->added_len - s->removed;
	CLEAN_FREE struct ipt_replace *r = xcalloc(1, sizeof(*r) + size);
	CLEAN_FREE struct xt_counters *old = xcalloc(t->count, sizeof(*old));
	struct legacy_table spliced = { .six = t->six, .size = (uint32_t)size, .entries = (uint8_t *)(r + 1) };
	memcpy(spliced.entries, t->entries, s->at);
	if (s->added)
		memcpy(spliced.entries + s->at, s->added, s->added_len);
	memcpy(spliced.entries + s->at + s->added_len, t->entries + s->at + s->removed, t->size - s->at - s->removed);
	size_t before = move_jumps(&spliced, s);
	memcpy(r->name, t->name, sizeof(r->name));
	r->valid_hooks = t->hooks;
	r->num_entries = s->added ? t->count + 1 : t->count - 1;
	r->size = spliced.size;
	r->num_counters = t->count;
	r->counters = old;
	for (size_t h = 0; h < LEGACY_HOOKS; h++) {
		r->hook_entry[h] = moved(s, t->first[h]);
		r->underflow[h] = t->last[h] == s->at ? (uint32_t)(s->at + s->added_len) : moved(s, t->last[h]);
	}
	CLEAN_CLOSE int fd = open_socket(t->six);
	if (fd < 0 || setsockopt(fd, layouts[t->six].level, IPT_SO_SET_REPLACE, r, (socklen_t)(sizeof(*r) + size)))
		return -errno;
	return keep_counters(fd, t, r, before);
}

/* Returns its size. */
static size_t put_match(uint8_t *to, const char *name, uint8_t revision, const void *info, size_t n)
{
	struct xt_entry_match m = { .u.user = { .match_size = (uint16_t)XT_ALIGN(sizeof(m) + n),
		                                .revision = revision } };
	snprintf(m.u.user.name, sizeof(m.u.user.name), "%s", name);
	memcpy(to, &m, sizeof(m));
	memcpy(to + sizeof(m), info, n);
	return m.u.match_size;
}

static size_t put_matches(uint8_t *to, const struct legacy_rule *r)
{
	const struct xt_mark_mtinfo1 mark = { r->mark, r->mask };
	struct xt_comment_info comment = { 0 };
	snprintf(comment.comment, sizeof(comment.comment), "%s", r->comment);
	size_t n = put_match(to, "mark", 1, &mark, sizeof(mark));
	return n + put_match(to + n, "comment", 0, &comment, sizeof(comment));
}

int legacy_insert(const struct legacy_table *t, size_t at, const struct legacy_rule *r)
{
	const struct layout *l = &layouts[t->six];
	const struct xt_standard_target target = { .target.u.target_size = sizeof(target), .verdict = r->verdict };
	uint8_t e[ENTRY_MAX] = { 0 };
	size_t n = strlen(r->out);
	if ((!n && !r->comment) || n >= IFNAMSIZ || at >= t->size)
		return -EINVAL;
	uint16_t target_at = (uint16_t)(l->size + (r->comment ? put_matches(e + l->size, r) : 0));
	uint16_t size = (uint16_t)(target_at + sizeof(target));
	memcpy(e + l->out, r->out, n);
	if (n)
		memset(e + l->out_mask, 0xff, r->out[n - 1] == '+' ? n - 1 : n + 1);
	memcpy(e + l->target_at, &target_at, sizeof(target_at));
	memcpy(e + l->next_at, &size, sizeof(size));
	memcpy(e + target_at, &target, sizeof(target));
	return replace(t, &(struct splice){ .at = at, .added = e, .added_len = size });
}

int legacy_delete(const struct legacy_table *t, size_t at)
{
	struct legacy_entry e;
	return legacy_entry_get(t, at, &e) ? replace(t, &(struct splice){ .at = at, .removed = e.next - at }) : -EINVAL;
}
