/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the part of "meshctl top" about the proxies: requests a second for each name or caller. Pure. */
#pragma once

#include <jansson.h>

/* Of one name and service, summed over the nodes; each per second. */
enum name_figure {
	NAME_REQUESTS,
	NAME_2XX,
	NAME_3XX,
	NAME_4XX,
	NAME_5XX,
	NAME_GRPC,
	NAME_FAILED,
	NAME_TIMED,
	NAME_MS,
	NAME_FIGURES
};
struct name_rates {
	const char *name,
		*service; /* empty: no route has the host, or the caller has no service; the proxy has answered */
	double v[NAME_FIGURES];
	bool grpc;                /* some gRPC call has failed, perhaps earlier */
	char median[16], p99[16]; /* "<=25ms"; empty without timed requests */
};

enum top_requests { TOP_BY_NAME, TOP_BY_CALLER };

/*
 * Compares two arrays of nodes of /_mesh/stats. Returns n rates in the order of their names, which the caller frees; their
 * texts belong to after. A node counts only if it is in both.
 */
struct name_rates *top_name_rates(const json_t *before, const json_t *after, enum top_requests by, size_t *n);
/* The time between two answers of one node; 0: one is missing. */
double top_seconds(const json_t *before, const json_t *after);
