/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/clients.h"

#include "control/features/door/haproxy/layout.h"
#include "control/model/routes/setup.h"

#define HOPS_MAX 5         /* The door looks past this many trusted proxies in a row. */
#define RANGES_PER_LINE 50 /* HAProxy reads 64 words of a line. */

/* A node always reaches its own ports. */
#define FROM_ELSEWHERE "{ dst,set-var(sess.node) -m found } !{ src,strcmp(sess.node) eq 0 }"
#define BANNED "{ src,map_ip(" DOOR_BANS_FILE ") -m found } " FROM_ELSEWHERE
#define RELAYED "{ var(txn.hop0) -m found }"
/* Proxies also write 192.0.2.7:4000, [2001:db8::7]:4000 and ::ffff:192.0.2.7. A text that is no address gives no sample. */
#define BARE_ADDRESS "'regsub(\"^\\[?(::ffff:)?([0-9]+[.][0-9.]+|[0-9a-f:]+).*\",\"\\2\",i)',ipmask(32,128)"

static void plan_ranges(struct ban_list *out, const struct str_list *texts)
{
	struct ban range;
	for (size_t i = 0; i < texts->n && i < MD_DOOR_RANGES_MAX; i++)
		if (texts->v[i] && !ban_parse(texts->v[i], &range, NULL))
			vec_push(out, range);
}

void door_clients_plan(struct door_want *w, const struct md_door_setup *setup)
{
	w->access_log = setup && setup->access_log;
	if (!setup)
		return;

	plan_ranges(&w->trusted, &setup->trusted_proxies);
	plan_ranges(&w->proxy_protocol, &setup->proxy_protocol);
}

static bool has_address(const struct ban_list *ranges, const struct ip_addr *addr)
{
	VEC_EACH(ranges, const struct ban, r)
		if (ip_addr_same_prefix(&r->net, addr, r->bits))
			return true;
	return false;
}

bool door_clients_is_proxy(const struct door_want *w, const struct ip_addr *peer)
{
	return has_address(&w->trusted, peer) || has_address(&w->proxy_protocol, peer);
}

static void put_acl(struct buf *out, const char *name, const struct ban_list *ranges)
{
	char text[BAN_TEXT_MAX];
	for (size_t i = 0; i < ranges->len; i++) {
		if (i % RANGES_PER_LINE == 0)
			buf_printf(out, "%s\tacl %s src", i ? "\n" : "", name);
		buf_printf(out, " %s", ban_format(&ranges->data[i], text));
	}
	buf_put_u8(out, '\n');
}

/*
 * The header's destination is the balancer's address, but mesh.publish.addresses is about the node's. The door's own
 * unix sockets have no fc_dst, and keep that of their header.
 */
void door_clients_connection(const struct door_want *w, struct buf *out)
{
	buf_puts(out, "\ttcp-request connection reject if " BANNED "\n");
	if (w->peers) /* HAProxy sees the address from before the machine's own NAT. */
		buf_puts(out,
		         "\ttcp-request connection reject if " DOOR_BY_VPN " !{ so_name " DOOR_VPN_LISTENER " }\n");
	if (!w->proxy_protocol.len)
		return;

	put_acl(out, "balancer", &w->proxy_protocol);
	buf_puts(out, "\ttcp-request connection expect-proxy layer4 if balancer !" DOOR_BY_VPN " " FROM_ELSEWHERE "\n"
	              "\ttcp-request session set-src src," BARE_ADDRESS " if { fc_rcvd_proxy }\n"
	              "\ttcp-request session set-dst dst," BARE_ADDRESS " if { fc_rcvd_proxy }\n"
	              "\ttcp-request session set-dst fc_dst if { fc_rcvd_proxy }\n"
	              "\ttcp-request session reject if { fc_rcvd_proxy } " BANNED "\n");
}

/*
 * Each proxy appends its own peer to X-Forwarded-For, so the client is the last address that is not trusted. A quotation
 * mark from the client would make HAProxy read all that follows as one value.
 */
static void put_hops(const struct door_want *w, struct buf *out)
{
	put_acl(out, "trusted", &w->trusted);
	buf_puts(out, "\thttp-request set-var(txn.hop0) src if trusted !" DOOR_BY_VPN "\n"
	              "\thttp-request replace-header X-Forwarded-For '^.*\"(.*)' '-\\1' if " RELAYED "\n");

	for (int hop = 1; hop <= HOPS_MAX; hop++)
		buf_printf(out,
		           "\thttp-request set-src req.hdr(x-forwarded-for,-%d)," BARE_ADDRESS ",set-var(txn.hop%d) "
		           "if { var(txn.hop%d) -m found } trusted\n",
		           hop, hop, hop - 1);

	buf_puts(out, "\thttp-request set-var(txn.proto) str(https) if " RELAYED
	              " { req.hdr(x-forwarded-proto,-1) -m str -i https wss }\n");
	/* The connection stays open, because it has the requests of other clients too. */
	buf_puts(out, "\thttp-request return status 403 content-type text/plain string \"Your address is banned.\\n\" "
	              "if " RELAYED " " BANNED "\n");
}

/* CGI and its heirs read "_" in a header's name as "-". The condition spares most requests a regex for each header. */
void door_clients_request(const struct door_want *w, enum door_frontend frontend, struct buf *out)
{
	const char *client = w->trusted.len ? "%[src]" : "%[var(sess.address)]";
	const char *scheme = frontend == DOOR_FRONTEND_HTTPS ? "https" : "%[var(sess.scheme)]";

	buf_puts(out, "\thttp-request reject if " BANNED "\n");
	if (w->trusted.len)
		put_hops(w, out);

	buf_printf(out,
	           "\thttp-request del-header ^(x.forwarded|x.real.ip$|forwarded$) -m reg "
	           "if { req.hdr_names -m sub forwarded real }\n"
	           "\thttp-request add-header X-Forwarded-For %s\n"
	           "\thttp-request add-header X-Real-IP %s\n"
	           "\thttp-request add-header X-Forwarded-Proto %s\n",
	           client, client, scheme);
	if (w->trusted.len && frontend == DOOR_FRONTEND_HTTP)
		buf_puts(out, "\thttp-request set-header X-Forwarded-Proto https if { var(txn.proto) -m found }\n");
}
