/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/bench/node/overlay.h"

#include "base/core/mem.h"
#include "control/manager/allocator/allocator.h"

#define SERVICE "0000000000000benchservice"
#define PEER_TASK "0000000000000000benchpeer"
#define VNI (ALLOC_VNI_FIRST - 1) /* no network gets it */

struct ip_addr bench_overlay_addr(const struct bench_order *order, enum bench_host host)
{
	struct ip_addr ip = { 0 };
	if (!ip_addr_parse(order->subnet, &ip, NULL))
		ip.b[15] += host;
	return ip;
}

static char *addr_text(const struct bench_order *order, enum bench_host host)
{
	char text[IP_ADDR_TEXT_MAX];
	const struct ip_addr ip = bench_overlay_addr(order, host);
	return xstrdup(ip_addr_format(&ip, text));
}

char *bench_overlay_cidr(const struct bench_order *order, enum bench_host host)
{
	CLEAN_FREE char *addr = addr_text(order, host);
	return xasprintf("%s/%d", addr, BENCH_PREFIX);
}

static struct dp_network *put_network(struct dp_delta *d, bool del)
{
	struct dp_network *n = XNEW(struct dp_network);
	*n = (struct dp_network){ .id = { BENCH_NETWORK } };
	*LIST_ADD(&d->changes) = (struct dp_change){ .kind = DP_NETWORK, .del = del, .network = n };
	return n;
}

static struct dp_service *put_service(struct dp_delta *d, bool del)
{
	struct dp_service *s = XNEW(struct dp_service);
	*s = (struct dp_service){ .id = { SERVICE }, .network = { BENCH_NETWORK } };
	*LIST_ADD(&d->changes) = (struct dp_change){ .kind = DP_SERVICE, .del = del, .service = s };
	return s;
}

static struct dp_endpoint *put_endpoint(struct dp_delta *d, const char *task, bool del)
{
	struct dp_endpoint *e = XNEW(struct dp_endpoint);
	*e = (struct dp_endpoint){ .network = { BENCH_NETWORK } };
	mesh_id_set(e->task.s, task);
	*LIST_ADD(&d->changes) = (struct dp_change){ .kind = DP_ENDPOINT, .del = del, .endpoint = e };
	return e;
}

static void fill_endpoint(struct dp_endpoint *e, const struct bench_order *order, bool sends)
{
	e->addr = addr_text(order, sends ? BENCH_SENDER : BENCH_RECEIVER);
	e->state = DP_SERVING;
	e->runs = true;
	strs_add(&e->names, sends ? BENCH_PROGRAM ".sender" : BENCH_PROGRAM ".receiver");
	if (!sends)
		mesh_id_set(e->service.s, SERVICE);
}

struct dp_delta *bench_overlay_add(const struct bench_order *order)
{
	struct dp_delta *d = XNEW(struct dp_delta);

	struct dp_network *network = put_network(d, false);
	network->name = xstrdup(BENCH_PROGRAM);
	network->vni = VNI;
	network->subnet = bench_overlay_cidr(order, BENCH_SUBNET);
	network->gateway = addr_text(order, BENCH_GATEWAY);
	network->internal = true;

	struct dp_service *service = put_service(d, false);
	service->name = xstrdup(BENCH_PROGRAM);
	service->vip = addr_text(order, BENCH_VIP);

	fill_endpoint(put_endpoint(d, BENCH_OWN_TASK, false), order, order->sends);
	struct dp_endpoint *peer = put_endpoint(d, PEER_TASK, false);
	fill_endpoint(peer, order, !order->sends);
	peer->node = order->peer;
	return d;
}

struct dp_delta *bench_overlay_remove_service(void)
{
	struct dp_delta *d = XNEW(struct dp_delta);
	put_service(d, true);
	return d;
}

struct dp_delta *bench_overlay_remove(void)
{
	struct dp_delta *d = XNEW(struct dp_delta);
	put_endpoint(d, PEER_TASK, true);
	put_endpoint(d, BENCH_OWN_TASK, true);
	put_service(d, true);
	put_network(d, true);
	return d;
}
