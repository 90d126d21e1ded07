/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   questions to netfilter (nf_tables, connection tracking) and to generic netlink, and what answers them.
 * Owner:  a struct nfnl is a netlink socket of the namespace it was opened in.
 * Thread: one at a time. nfnl_talk blocks, two seconds at most for each datagram.
 * Errors: -errno, MESH_E_PROTOCOL for what no kernel says.
 */
#pragma once

#include <libmnl/libmnl.h>
#include <linux/netlink.h>
#include <string.h>

#include "base/core/err.h"

enum fw_protocols { FW_IPV4 = 1, FW_IPV6 = 2 };

struct nfnl;

[[nodiscard]] int nfnl_open(struct nfnl **out, struct mesh_err *err);
/* NULL is fine. */
void nfnl_close(struct nfnl *l);

/* A non-blocking socket that wakes when the nftables ruleset changes, or -errno. nfnl_monitor_drain empties it. */
[[nodiscard]] int nfnl_monitor_open(void);
void nfnl_monitor_drain(int fd);
/* While it is paused, it misses all changes, and the kernel writes no messages for it. */
void nfnl_monitor_pause(int fd, bool pause);
/* The same kind of socket for the events of packets that nftables traces. */
[[nodiscard]] int nfnl_trace_open(void);

#define NFNL_REQUEST_MAX 512
/* Begins a request of IPv4 in buf, NFNL_REQUEST_MAX bytes, aligned as netlink is. */
struct nlmsghdr *nfnl_request(struct nfnl *l, void *buf, int subsystem, int type, int flags);
/* Makes it one of IPv6, or of a family NFPROTO_*. */
void nfnl_six(struct nlmsghdr *request);
void nfnl_family(struct nlmsghdr *request, int family);
/* The same for generic netlink. genl_open: MESH_E_NOT_FOUND when the kernel has no such family. */
[[nodiscard]] int genl_open(const char *family, struct nfnl **out, struct mesh_err *err);
struct nlmsghdr *genl_request(struct nfnl *l, void *buf, uint8_t cmd, int flags);
/* Gets one message of an answer: its type within the subsystem, and n bytes of attributes at p. */
typedef void (*nfnl_fn)(void *arg, int type, const void *p, size_t n);
/* Sends h and reads the whole answer. -EINTR: objects changed while they were listed. */
[[nodiscard]] int nfnl_talk(struct nfnl *l, const struct nlmsghdr *h, nfnl_fn fn, void *arg);
/* Reads about the first thousand objects of a dump of netfilter. Those of a hash table are a random sample. */
[[nodiscard]] int nfnl_sample(const struct nlmsghdr *h, nfnl_fn fn, void *arg);

/* Reserves n sequence numbers for nfnl_send, and returns the first. */
uint32_t nfnl_take_seqs(struct nfnl *l, uint32_t n);
/* Sends n bytes of messages in one datagram. fn gets each datagram that the kernel has answered when that returns. */
[[nodiscard]] int nfnl_send(struct nfnl *l, const void *p, size_t n, void (*fn)(void *arg, const void *p, size_t n),
                            void *arg);

/* What answers seq. */
struct nfnl_answer {
	int subsystem;
	uint32_t seq;
	nfnl_fn fn;
	void *arg;
	bool torn; /* out: what was dumped changed meanwhile */
};
/* One datagram of it, foreign bytes. 1: more is to come, 0: that was the end, else an error. Pure. */
[[nodiscard]] int nfnl_decode(const void *p, size_t n, struct nfnl_answer *a);
/* These are the two halves of nfnl_talk. nfnl_receive reads one datagram, and returns what nfnl_decode does. */
[[nodiscard]] int nfnl_ask(struct nfnl *l, const struct nlmsghdr *h);
[[nodiscard]] int nfnl_receive(struct nfnl *l, struct nfnl_answer *a);

/* Is there a whole message among left bytes? (libmnl's own test takes a length beyond 2 GiB for a negative one.) */
static inline bool nfnl_ok(const struct nlmsghdr *h, int left)
{
	return left >= (int)sizeof(*h) && h->nlmsg_len >= sizeof(*h) && h->nlmsg_len <= (unsigned)left;
}

/* ---- attributes; all take NULL for one that is not there ---- */
/* The attribute of a type among those of n bytes. */
const struct nlattr *nfnl_find(const void *p, size_t n, uint16_t type);
const struct nlattr *nfnl_in(const struct nlattr *a, uint16_t type);
/* NULL when it has no end. */
const char *nfnl_text(const struct nlattr *a);
/* False when it has another length. */
bool nfnl_value(const struct nlattr *a, void *out, size_t n);
/* A big-endian number of 32 bits; 0 when it has another length. */
uint32_t nfnl_number(const struct nlattr *a);
