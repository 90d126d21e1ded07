/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what the proxy adds to its line (line.h) while there is an access log, and the log's line that is made of it.
 * Rules: what a client has chosen comes shortened and as hex digits. So it can neither end a field, nor push the status
 *        out of the line.
 * Pure:  no state.
 */
#pragma once

#include "base/core/buf.h"
#include "control/features/door/meter/line.h"

/* clang-format off */
#define DOOR_ACCESS_TEXT(fetch, max) "%[" fetch ",bytes(0," #max "),hex]:"
/* This rule saves the request as the client has sent it. */
#define DOOR_ACCESS_RULE "set-var-fmt(txn.request) " \
	DOOR_ACCESS_TEXT("http_auth_user", 64) \
	DOOR_ACCESS_TEXT("method", 20) \
	DOOR_ACCESS_TEXT("pathq", 900) \
	DOOR_ACCESS_TEXT("req.ver", 3) \
	DOOR_ACCESS_TEXT("req.fhdr(referer)", 250) \
	DOOR_ACCESS_TEXT("req.fhdr(user-agent)", 250) \
	DOOR_ACCESS_TEXT("req.fhdr(host)", 250)
/* clang-format on */
#define DOOR_ACCESS_FIELDS " %ci %[date] %B %[var(txn.request,-)]"

/* Appends a line in the combined log format, if l has DOOR_ACCESS_FIELDS. service is a name, and may be NULL. */
void door_access_format(const struct door_line *l, const char *service, struct buf *out);
