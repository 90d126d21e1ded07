/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: TCP shortcuts: which segments take one, what they look like on the wire, and who may send them. */
#pragma once

#include "dataplane/probe/probe.h"
#include "dataplane/drivers/ebpf/shortcuts.h"
#include "tests/bpf/programs/node.h"

enum { LABEL_PORT = 40000, LABEL_TAG = 0x1234, PAYLOAD = 32 };

static struct abi_offer offer_of(const struct pk *p)
{
	struct abi_offer o = { { htons(LABEL_PORT), htons(LABEL_TAG) },
		               { inet_addr(N2), VNI, .sport = htons(p->sport), .dport = htons(p->dport), .v6 = over6,
		                 .ttl = 64 } };

	o.stream.src.w[3] = inet_addr(p->src);
	o.stream.dst.w[3] = inet_addr(p->dst);
	if (over6) {
		addr6(p->src, &o.stream.src);
		addr6(p->dst, &o.stream.dst);
	}
	mac_of(p->smac, o.stream.smac);
	mac_of(p->dmac, o.stream.dmac);
	return o;
}

static size_t build_segment(const struct pk *p, uint16_t seq, uint16_t urgent, uint8_t *f)
{
	size_t n = build(p, f);
	struct tcphdr *tcp = (void *)(f + n - PAYLOAD - sizeof(*tcp));

	tcp->seq = htonl(seq);
	tcp->urg_ptr = htons(urgent);
	tcp->check = htons((uint16_t)~fold((uint32_t)(uint16_t)~ntohs(tcp->check) + seq + urgent));
	return n;
}

/* Does segment number k of p leave by a shortcut? */
static bool leaves_by_shortcut(const struct pk *p, unsigned k)
{
	static const struct pk wire = { .src = N1, .dst = N2, .sport = LABEL_PORT, .dport = 4789, .proto = TCP };
	alignas(8) uint8_t in[2 + 256], out[2 + 512];
	uint64_t before = counters_events(e).n[EVENT_SHORTCUT_OUT];
	size_t n = build_segment(p, (uint16_t)(k * PAYLOAD), 0, in + 2);
	bool six = over6;

	assert_int_equal(test_run(&(struct row){ "", PROG_TASK, H0 }, in + 2, n, out + 2, &n), TC_ACT_REDIRECT);
	bool taken = counters_events(e).n[EVENT_SHORTCUT_OUT] != before;
	over6 = six && !taken;
	check_frame(taken ? &wire : p, out + 2, n);
	over6 = six;
	assert_int_equal(out[2 + n - PAYLOAD - 1], taken ? LABEL_TAG & 0xff : 0);
	return taken;
}

static void new_data_takes_an_open_shortcut(void **)
{
	const struct pk data = { O1_TO("10.0.1.12", 5100, 80), .dmac = O2_MAC, .proto = TCP, .tcp = ACK };
	struct ebpf_shortcuts *s = ebpf_shortcuts_open(e, NULL, NULL);
	struct pk reset = data, other_ttl = data;

	reset.tcp = RST;
	other_ttl.ttl = 9;
	set_how(BY_OWN_HEADERS);
	ebpf_shortcuts_allow(e, SHORTCUTS_FOR_ALL, false);
	for (int six = 1; six >= 0; six--) {
		over6 = six;
		struct abi_offer offer = offer_of(&data);
		ebpf_shortcut_set(s, &offer, SHORTCUT_CLOSED);
		assert_false(leaves_by_shortcut(&data, 0));
		ebpf_shortcut_set(s, &offer, SHORTCUT_OPEN);
		assert_false(leaves_by_shortcut(&reset, 1) || leaves_by_shortcut(&other_ttl, 1));
		ebpf_via_device(e, true);
		assert_false(leaves_by_shortcut(&data, 1));
		ebpf_via_device(e, false);
		ebpf_shortcuts_allow(e, SHORTCUTS_FOR_ANSWERS, false);
		assert_false(leaves_by_shortcut(&data, 1));
		ebpf_shortcuts_allow(e, SHORTCUTS_FOR_ALL, false);
		assert_true(leaves_by_shortcut(&data, 1));
		/* Every segment is sent twice. */
		unsigned k = 2;
		for (; k < 100 && leaves_by_shortcut(&data, k); k++)
			assert_false(leaves_by_shortcut(&data, k));
		assert_in_range(k, 3, 15);
		assert_int_equal(ebpf_shortcut_get(s, &offer.stream).state, SHORTCUT_FAILED);
		ebpf_shortcut_del(s, &offer.stream);
	}
	ebpf_shortcuts_allow(e, SHORTCUTS_FOR_NONE, false);
	ebpf_shortcuts_close(s);
}

/* n2 makes an offer, without its last cut bytes. Returns the kind of the answer. */
static uint32_t answer_to(const struct abi_offer *offer, size_t cut, bool routed)
{
	const struct row r = { "", PROG_VXLAN, VX, .vni = ABI_PROBE_VNI, .from = N2 };
	const struct ip_addr n2 = ip_of(N2);
	alignas(8) uint8_t out[2 + 512];
	CLEAN_BUF struct buf packet = { 0 };
	struct probe_arrival answer;
	size_t n;

	probe_put_offer(&packet, &n2, offer, 77);
	buf_consume(&packet, 8);
	if (routed)
		mac_of(FROM_N2, packet.data + ETH_ALEN);
	assert_int_equal(test_run(&r, packet.data, packet.len - cut, out + 2, &n), TC_ACT_REDIRECT);
	assert_true(probe_parse_arrival(out + 2, n, &n2, &answer));
	assert_int_equal(answer.token, 77);
	return answer.kind;
}

/* A segment comes from that address. want: its verdict, its drop and what it becomes. */
static void arrives(const char *from, uint16_t tag, struct row want)
{
	const struct pk wire = { .src = from, .dst = N1, .sport = LABEL_PORT, .dport = 4789, .proto = TCP, .tcp = ACK };
	alignas(8) uint8_t in[2 + 256], out[2 + 512];
	bool six = over6;
	int dropped;

	over6 = false;
	size_t n = build_segment(&wire, 0, tag, in + 2);
	over6 = six;
	assert_int_equal(test_run_drop(&want, in + 2, n, out + 2, &n, &dropped), want.verdict);
	assert_int_equal(dropped, want.drop);
	if (want.out.src)
		check_frame(&want.out, out + 2, n);
}

static void only_offered_segments_are_restored(void **)
{
	const struct pk data = { O2_TO_O1(5101, 80), .proto = TCP };

	set_how(BY_XDP);
	for (int six = 1; six >= 0; six--) {
		over6 = six;
		struct abi_offer offer = offer_of(&data);
		assert_int_equal(answer_to(&offer, 0, false), PROBE_REFUSED);
		ebpf_shortcuts_allow(e, SHORTCUTS_FOR_NONE, true);
		assert_int_equal(answer_to(&offer, 1, false), PROBE_REFUSED);
		assert_int_equal(answer_to(&offer, 0, true), PROBE_OFFER);
		assert_int_equal(answer_to(&offer, 0, false), PROBE_ACCEPTED);
		arrives(N2, LABEL_TAG, (struct row){ .verdict = TC_ACT_REDIRECT, .out = data });
		arrives(N2, LABEL_TAG + 1, (struct row){ DROPS(SHORTCUT) });
		arrives(N2, 0, (struct row){ .verdict = TC_ACT_UNSPEC });
		arrives(CLIENT, LABEL_TAG, (struct row){ .verdict = TC_ACT_UNSPEC });
		/* A restored segment passes the checks of a tunnelled one. */
		offer.stream.vni = VNI + 1;
		assert_int_equal(answer_to(&offer, 0, false), PROBE_ACCEPTED);
		arrives(N2, LABEL_TAG, (struct row){ DROPS(UNKNOWN_SRC) });
		offer.stream.vni = VNI | ABI_VNI_ENCRYPTED;
		assert_int_equal(answer_to(&offer, 0, false), PROBE_ACCEPTED);
		arrives(N2, LABEL_TAG, (struct row){ DROPS(CLEAR) });
		ebpf_shortcuts_allow(e, SHORTCUTS_FOR_NONE, false);
		arrives(N2, LABEL_TAG, (struct row){ DROPS(SHORTCUT) });
	}
}

static void a_task_cannot_pose_as_a_shortcut(void **)
{
	struct pk p = { O1_TO(N2, LABEL_PORT, 4789), .dmac = HOST_MAC, .proto = TCP, .tcp = ACK };
	const struct row r = { "", PROG_TASK, H0 };
	alignas(8) uint8_t in[2 + 256], out[2 + 512];
	size_t n;

	assert_int_equal(test_run(&r, in + 2, build_segment(&p, 0, 0, in + 2), out + 2, &n), TC_ACT_OK);
	assert_int_equal(test_run(&r, in + 2, build_segment(&p, 0, LABEL_TAG, in + 2), out + 2, &n), TC_ACT_SHOT);
	p.frag = 0x2000;
	assert_int_equal(test_run(&r, in + 2, build_segment(&p, 0, 0, in + 2), out + 2, &n), TC_ACT_SHOT);
}
