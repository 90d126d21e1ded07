/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the remedy for a call that the network policy forbids. Pure. */
#pragma once

#include "base/net/ip_addr.h"
#include "control/why/inquiry.h"

/* The called end of a call that leaves the cluster's networks, as a node has reported it. */
struct why_outside {
	struct ip_addr addr;
	uint16_t port;    /* It is 0 for a ping. */
	const char *host; /* The caller was given the address for this name. It may be NULL. */
};

/* Reads "192.0.2.7:443", "[2001:db8::7]:443", or an address alone. Returns false if the place is none of these. */
bool why_outside_parse(const char *place, const char *host, struct why_outside *out);
/* Returns whether mesh.allow.to of the inquiry's service forbids the call now. */
bool why_outside_is_forbidden(struct inquiry *q, const struct why_outside *to);
/* Sets the remedy for a call to the outside. */
void why_allow_outside(struct inquiry *q, struct finding *f, const struct md_service *from,
                       const struct why_outside *to);
/* Sets the remedy for a call that mesh.allow.to (outbound) or another rule forbids. from and to may be NULL. */
void why_allow(struct inquiry *q, struct finding *f, const struct md_service *from, const struct md_service *to,
               bool outbound);
/* The same for a call of a peer of the VPN, and for one to a peer. peer: "vpn:laptop". The service may be NULL. */
void why_allow_from_peer(struct inquiry *q, struct finding *f, const char *peer, const struct md_service *to);
void why_allow_to_peer(struct inquiry *q, struct finding *f, const struct md_service *from, const char *peer);
/* Copies the remedies of those findings that have moved into the answer of to. */
void why_take_proposals(struct inquiry *to, const struct inquiry *from);
/*
 * Adds the commands of these remedies, once the findings have their order. Each sets a whole label, so it repeats the
 * entries of those before it.
 */
void why_write_proposals(struct inquiry *q);
