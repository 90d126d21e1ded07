/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds redirects that lead in a circle: each request asks for the target of the redirect before it.
 * Rules: the proxy adds "/>FROM>TO" to the name in the line of a redirect (line.h). Both are checksums of whole URLs.
 * Pure:  the time is a parameter. A zeroed struct knows no redirects.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

/*
 * These rules come last in a frontend. An answer that is no redirect passes only the first one.
 * Requests of HTTP/2 have a whole URL already.
 */
/* clang-format off */
#define DOOR_CIRCLE_RULES \
	"\thttp-after-response allow unless { status 301:308 } { res.fhdr(location),set-var(txn.to) -m found } " \
		"{ capture.req.method -m str GET HEAD }\n" \
	"\thttp-after-response set-var(txn.host,ifnotexists) var(txn.name)\n" \
	"\thttp-after-response set-var-fmt(txn.site) %[var(sess.scheme)]://%[var(txn.host)]\n" \
	"\thttp-after-response set-var(txn.from) capture.req.uri\n" \
	"\thttp-after-response set-var(txn.from) var(txn.site),concat(,txn.from) if { var(txn.from) -m beg / }\n" \
	"\thttp-after-response set-var(txn.to) var(txn.site),concat(,txn.to) if { var(txn.to) -m beg / }\n" \
	"\thttp-after-response set-var(txn.to) var(txn.to),concat(/) if { var(txn.to) -m reg ^https?://[^/]*$ }\n" \
	"\thttp-after-response set-var-fmt(txn.name) %[var(txn.name,-)]/>%[var(txn.from),crc32]>%[var(txn.to),crc32]\n"
/* clang-format on */

struct door_circles {
	struct door_chain {
		uint32_t to, redirects;
		int64_t began_at, last_at;
	} chains[256]; /* A chain's index comes from the checksum of its last target. */
};

/*
 * Notes the redirect in a line, if it has one, and returns whether it continues a circle.
 * succeeded_at is when the service last sent a page. A page breaks the chain, because visitors who are sent between
 * two URLs, some in each direction, would otherwise look like one circle.
 */
bool door_circles_follow(struct door_circles *c, const char *line, size_t n, int64_t succeeded_at, int64_t now);
