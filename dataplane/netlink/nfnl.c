/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/nfnl.h"

#include <endian.h>
#include <errno.h>
#include <linux/genetlink.h>
#include <linux/netfilter/nfnetlink.h>
#include <sys/socket.h>

#include "base/core/mem.h"

#define ANSWER_MAX 65536 /* a kernel's dump comes in datagrams of 32 kB at most */
#define SAMPLE_DATAGRAMS 8
#define HEAD (NLMSG_HDRLEN + NLMSG_ALIGN(sizeof(struct nfgenmsg)))

struct nfnl {
	struct mnl_socket *nl;
	uint32_t seq;
	uint16_t family; /* of generic netlink */
	char *buf;
};
/* So one decoder reads both. */
static_assert(sizeof(struct nfgenmsg) == sizeof(struct genlmsghdr), "headers of the same size");

static int open_bus(int bus, const char *what, struct nfnl **out, struct mesh_err *err)
{
	struct mnl_socket *nl = mnl_socket_open2(bus, SOCK_CLOEXEC);
	struct timeval tv = { .tv_sec = 2 };
	if (!nl)
		return mesh_fail(err, -errno, "%s socket", what);
	if (mnl_socket_bind(nl, 0, MNL_SOCKET_AUTOPID) < 0 ||
	    setsockopt(mnl_socket_get_fd(nl), SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv)) < 0) {
		int code = -errno;
		mnl_socket_close(nl);
		return mesh_fail(err, code, "%s socket", what);
	}
	*out = XNEW(struct nfnl);
	(*out)->nl = nl;
	(*out)->buf = xcalloc(1, ANSWER_MAX);
	return 0;
}

int nfnl_open(struct nfnl **out, struct mesh_err *err)
{
	return open_bus(NETLINK_NETFILTER, "netfilter", out, err);
}

static void on_family(void *arg, int, const void *p, size_t n)
{
	(void)nfnl_value(nfnl_find(p, n, CTRL_ATTR_FAMILY_ID), arg, 2); /* 0 stays: no such family */
}

int genl_open(const char *family, struct nfnl **out, struct mesh_err *err)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	uint16_t id = 0;
	int rc = open_bus(NETLINK_GENERIC, "generic netlink", out, err);
	if (rc)
		return rc;
	(*out)->family = GENL_ID_CTRL;
	struct nlmsghdr *h = genl_request(*out, buf, CTRL_CMD_GETFAMILY, NLM_F_ACK);
	mnl_attr_put_strz(h, CTRL_ATTR_FAMILY_NAME, family);
	rc = nfnl_talk(*out, h, on_family, &id);
	(*out)->family = id;
	if (!rc && id)
		return 0;
	nfnl_close(*out);
	*out = NULL;
	return mesh_fail(err, rc && rc != -ENOENT ? rc : MESH_E_NOT_FOUND, "netlink family '%s'", family);
}

void nfnl_close(struct nfnl *l)
{
	if (!l)
		return;
	mnl_socket_close(l->nl);
	free(l->buf);
	free(l);
}

static int listen_to(int group)
{
	struct sockaddr_nl at = { .nl_family = AF_NETLINK, .nl_groups = 1 << (group - 1) };
	CLEAN_CLOSE int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_NETFILTER);
	int on = 1;
	/* Without the option, the overflow of a large transaction would be an error. */
	if (fd < 0 || setsockopt(fd, SOL_NETLINK, NETLINK_NO_ENOBUFS, &on, sizeof(on)) ||
	    bind(fd, (struct sockaddr *)&at, sizeof(at)))
		return -errno;
	return TAKE_FD(fd);
}

int nfnl_monitor_open(void)
{
	return listen_to(NFNLGRP_NFTABLES);
}

void nfnl_monitor_pause(int fd, bool pause)
{
	const int group = NFNLGRP_NFTABLES;
	/* After a failure it wakes too often or not at all, and its users also poll. */
	(void)setsockopt(fd, SOL_NETLINK, pause ? NETLINK_DROP_MEMBERSHIP : NETLINK_ADD_MEMBERSHIP, &group,
	                 sizeof(group));
}

int nfnl_trace_open(void)
{
	return listen_to(NFNLGRP_NFTRACE);
}

void nfnl_monitor_drain(int fd)
{
	char unread;
	while (recv(fd, &unread, 1, 0) > 0)
		continue;
}

struct nlmsghdr *nfnl_request(struct nfnl *l, void *buf, int subsystem, int type, int flags)
{
	struct nlmsghdr *h = mnl_nlmsg_put_header(buf);
	h->nlmsg_type = (uint16_t)(subsystem << 8 | type);
	h->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
	h->nlmsg_seq = ++l->seq;
	struct nfgenmsg *g = mnl_nlmsg_put_extra_header(h, sizeof(*g));
	*g = (struct nfgenmsg){ .nfgen_family = AF_INET, .version = NFNETLINK_V0 };
	return h;
}

void nfnl_family(struct nlmsghdr *request, int family)
{
	((struct nfgenmsg *)mnl_nlmsg_get_payload(request))->nfgen_family = (uint8_t)family;
}

void nfnl_six(struct nlmsghdr *request)
{
	nfnl_family(request, AF_INET6);
}

struct nlmsghdr *genl_request(struct nfnl *l, void *buf, uint8_t cmd, int flags)
{
	struct nlmsghdr *h = nfnl_request(l, buf, l->family >> 8, l->family & 0xff, flags);
	*(struct genlmsghdr *)mnl_nlmsg_get_payload(h) = (struct genlmsghdr){ .cmd = cmd, .version = 1 };
	return h;
}

int nfnl_ask(struct nfnl *l, const struct nlmsghdr *h)
{
	return mnl_socket_sendto(l->nl, h, h->nlmsg_len) < 0 ? -errno : 0;
}

int nfnl_receive(struct nfnl *l, struct nfnl_answer *a)
{
	ssize_t n = mnl_socket_recvfrom(l->nl, l->buf, ANSWER_MAX);
	if (n < 0)
		return errno == EINTR ? 1 : -errno;
	return n ? nfnl_decode(l->buf, (size_t)n, a) : MESH_E_CLOSED;
}

int nfnl_talk(struct nfnl *l, const struct nlmsghdr *h, nfnl_fn fn, void *arg)
{
	struct nfnl_answer a = { .subsystem = h->nlmsg_type >> 8, .seq = l->seq, .fn = fn, .arg = arg };
	int rc = nfnl_ask(l, h) ?: 1;
	while (rc == 1)
		rc = nfnl_receive(l, &a);
	return !rc && a.torn ? -EINTR : rc;
}

/* Only closing its socket ends a dump early. */
int nfnl_sample(const struct nlmsghdr *h, nfnl_fn fn, void *arg)
{
	struct nfnl_answer a = { .subsystem = h->nlmsg_type >> 8, .seq = h->nlmsg_seq, .fn = fn, .arg = arg };
	struct nfnl *l = NULL;
	int rc = nfnl_open(&l, NULL);
	if (rc)
		return rc;
	rc = nfnl_ask(l, h) ?: 1;
	for (int i = 0; i < SAMPLE_DATAGRAMS && rc == 1; i++)
		rc = nfnl_receive(l, &a);
	nfnl_close(l);
	return rc < 0 ? rc : 0;
}

uint32_t nfnl_take_seqs(struct nfnl *l, uint32_t n)
{
	l->seq += n;
	return l->seq - n + 1;
}

int nfnl_send(struct nfnl *l, const void *p, size_t n, void (*fn)(void *arg, const void *p, size_t n), void *arg)
{
	int fd = mnl_socket_get_fd(l->nl), room = (int)n + ANSWER_MAX, on = 1;
	/* The default size is enough for small transactions only. If it stays, sendto reports that. */
	if (setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &room, sizeof(room)) < 0)
		(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof(room));
	/* An error then does not quote its message, which may be larger than l->buf. */
	if (setsockopt(fd, SOL_NETLINK, NETLINK_CAP_ACK, &on, sizeof(on)) < 0 || mnl_socket_sendto(l->nl, p, n) < 0)
		return -errno;
	for (;;) {
		ssize_t got = recv(fd, l->buf, ANSWER_MAX, MSG_DONTWAIT);
		if (got > 0)
			fn(arg, l->buf, (size_t)got);
		else if (!got || (errno != ENOBUFS && errno != EINTR)) /* ENOBUFS: only the first errors had room */
			return !got || errno == EAGAIN ? 0 : -errno;
	}
}

int nfnl_decode(const void *p, size_t n, struct nfnl_answer *a)
{
	int left = (int)n;
	for (const struct nlmsghdr *h = p; nfnl_ok(h, left); h = mnl_nlmsg_next(h, &left)) {
		if (h->nlmsg_seq != a->seq)
			continue;
		a->torn |= (h->nlmsg_flags & NLM_F_DUMP_INTR) != 0;
		if (h->nlmsg_type == NLMSG_DONE)
			return 0;
		if (h->nlmsg_type == NLMSG_ERROR) {
			if (h->nlmsg_len < NLMSG_LENGTH(sizeof(int)))
				return MESH_E_PROTOCOL;
			int code = ((const struct nlmsgerr *)mnl_nlmsg_get_payload(h))->error;
			return code > 0 ? MESH_E_PROTOCOL : code;
		}
		if (h->nlmsg_type >> 8 == a->subsystem && h->nlmsg_len >= HEAD)
			a->fn(a->arg, h->nlmsg_type & 0xff, (const uint8_t *)h + HEAD, h->nlmsg_len - HEAD);
	}
	return 1;
}

/* ---- attributes ---------------------------------------------------------------------------------- */

const struct nlattr *nfnl_find(const void *p, size_t n, uint16_t type)
{
	const struct nlattr *a = p;
	for (int left = (int)n; mnl_attr_ok(a, left); left -= (int)MNL_ALIGN(a->nla_len), a = mnl_attr_next(a))
		if (mnl_attr_get_type(a) == type)
			return a;
	return NULL;
}

const struct nlattr *nfnl_in(const struct nlattr *a, uint16_t type)
{
	return a ? nfnl_find(mnl_attr_get_payload(a), mnl_attr_get_payload_len(a), type) : NULL;
}

const char *nfnl_text(const struct nlattr *a)
{
	return a && memchr(mnl_attr_get_payload(a), '\0', mnl_attr_get_payload_len(a)) ? mnl_attr_get_str(a) : NULL;
}

bool nfnl_value(const struct nlattr *a, void *out, size_t n)
{
	if (!a || mnl_attr_get_payload_len(a) != n)
		return false;
	memcpy(out, mnl_attr_get_payload(a), n);
	return true;
}

uint32_t nfnl_number(const struct nlattr *a)
{
	uint32_t n;
	return nfnl_value(a, &n, sizeof(n)) ? be32toh(n) : 0;
}
