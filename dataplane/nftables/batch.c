/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/batch.h"

#include <libnftnl/common.h>

void batch_fini(struct batch *b)
{
	buf_fini(&b->bytes);
	*b = (struct batch){ 0 };
}

static struct nlmsghdr *at(const struct batch *b, size_t offset)
{
	return (void *)(b->bytes.data + offset);
}

/* Ends the message that is being written, and returns room for the next. */
static char *next(struct batch *b)
{
	if (b->bytes.data)
		b->bytes.len = b->last + NLMSG_ALIGN(at(b, b->last)->nlmsg_len);
	b->last = b->bytes.len;
	return (char *)buf_reserve(&b->bytes, BATCH_MESSAGE_MAX);
}

struct nlmsghdr *batch_add(struct batch *b, int family, int type, int flags)
{
	if (!b->n++)
		nftnl_batch_begin(next(b), 0);
	return nftnl_nlmsg_build_hdr(next(b), (uint16_t)type, (uint16_t)family, (uint16_t)flags, 0);
}

void batch_answers_take(void *arg, const void *p, size_t n)
{
	struct batch_answers *a = arg;
	int left = (int)n;
	for (const struct nlmsghdr *h = p; nfnl_ok(h, left); h = mnl_nlmsg_next(h, &left)) {
		uint32_t number = h->nlmsg_seq - a->first;
		if (h->nlmsg_type != NLMSG_ERROR || h->nlmsg_len < NLMSG_LENGTH(sizeof(int)) ||
		    number > a->last - a->first)
			continue;
		int code = ((const struct nlmsgerr *)mnl_nlmsg_get_payload(h))->error;
		if (code && !a->code) {
			a->code = code > 0 ? MESH_E_PROTOCOL : code;
			a->refused = number;
		}
		a->taken |= !code && h->nlmsg_seq == a->last;
	}
}

int batch_commit(struct batch *b, struct nfnl *l, uint32_t *refused)
{
	if (!b->n)
		return 0;
	/* Errors are always reported. An acknowledgement of each message would overflow the socket. */
	at(b, b->last)->nlmsg_flags |= NLM_F_ACK;
	nftnl_batch_end(next(b), 0);
	(void)next(b); /* ends the last message */
	uint32_t seq = nfnl_take_seqs(l, b->n + 2);
	struct batch_answers a = { .first = seq, .last = seq + b->n };
	for (size_t i = 0; i < b->bytes.len; i += NLMSG_ALIGN(at(b, i)->nlmsg_len))
		at(b, i)->nlmsg_seq = seq++;
	int rc = nfnl_send(l, b->bytes.data, b->bytes.len, batch_answers_take, &a);
	if (refused)
		*refused = a.refused;
	return a.code ? a.code : rc ? rc : a.taken ? 0 : MESH_E_PROTOCOL;
}
