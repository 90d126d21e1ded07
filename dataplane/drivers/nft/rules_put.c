/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Adds elements, chains and counters to struct rules, and formats what they consist of. */
#include <stdarg.h>
#include <stdio.h>

#include "dataplane/drivers/nft/rules_int.h"

#define MARK_TASK 0x6d000000u

uint32_t rules_v4(const struct ip_addr *ip)
{
	return (uint32_t)ip->b[12] << 24 | (uint32_t)ip->b[13] << 16 | (uint32_t)ip->b[14] << 8 | ip->b[15];
}

struct ip_addr rules_as_v4(const struct ip_addr *ip)
{
	struct ip_addr v4 = { { [10] = 0xff, 0xff } };
	memcpy(v4.b + 12, ip->b + 12, 4);
	return v4;
}

struct rules_ip_text rules_ip_text(const struct ip_addr *ip)
{
	struct rules_ip_text t = { 0 };
	ip_addr_format(ip, t.s);
	return t;
}

struct rules_ip_text rules_mac_text(const uint8_t mac[6])
{
	struct rules_ip_text t = { 0 };
	dp_mac_format(mac, t.s);
	return t;
}

uint32_t rules_task_mark(const struct ip_addr *ip)
{
	return MARK_TASK | (rules_v4(ip) & 0xffffff);
}

const struct item *rules_service(const struct rules_in *in, uint64_t key)
{
	struct item like = { .kind = ITEM_SERVICE, .svc.key = key };
	return plan_table_get(in->have, &like);
}

static void put(struct map *m, const char *key, char *value)
{
	free(map_put(m, key, value));
}

void rules_elem(struct rules *r, const char *data, const char *fmt, ...)
{
	char key[160];
	va_list ap;
	va_start(ap, fmt);
	vsnprintf(key, sizeof(key), fmt, ap);
	va_end(ap);
	put(&r->elems, key, xstrdup(data));
}

void rules_takes(struct rules *r, const struct ebpf_backend *b, const struct ip_addr *ip)
{
	if (b->state == DP_SERVING || b->suspected)
		put(&r->takes, IP(ip), xstrdup(""));
	else if (b->stops)
		put(&r->stopping, IP(ip), xstrdup(""));
}

void rules_chain(struct rules *r, const char *name, struct buf *body)
{
	struct buf six = { 0 };
	if (r->six) {
		rules_six_text(buf_str(body), &six);
		buf_fini(body);
		body = &six;
	}
	put(&r->chains, name, buf_take_str(body));
}

void rules_switch(struct rules *r, const char *name, struct buf *body)
{
	const char *text = buf_str(body);
	CLEAN_FREE char *at = xasprintf("%s_%016llx", name, (unsigned long long)hash64(text, strlen(text)));
	rules_chain(r, at, body);
	buf_printf(body, "goto %s", at);
	rules_chain(r, name, body);
}

const char *rules_refused(struct rules *r, uint64_t service, char out[32])
{
	snprintf(out, 32, RULES_REFUSED SERVICE, (unsigned long long)service);
	put(&r->counters, out, xstrdup(""));
	return out;
}
