/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/ebpf/refusals.h"

#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <errno.h>

#include "bpf/observe/refusals_abi.h"
#include "dataplane/drivers/ebpf/internal.h"

#define BATCH 128

static struct ebpf_refusal refusal_of(const struct abi_refusal_key *k, const struct abi_refusal *v)
{
	struct ebpf_refusal r = { .from_service = k->from_service,
		                  .to_service = k->to_service,
		                  .port = ntohs(k->port),
		                  .protocol = k->proto,
		                  .client = k->client,
		                  .reason = k->reason ? ebpf_drop_ids[k->reason] : NULL,
		                  .packets = v->packets,
		                  .first_ns = (int64_t)v->first_ns,
		                  .last_ns = (int64_t)v->last_ns };

	/* Two CPUs may have written the times at once. */
	if (!r.first_ns || r.first_ns > r.last_ns)
		r.first_ns = r.last_ns;
	memcpy(r.from.b, &k->from, sizeof(r.from.b));
	memcpy(r.to.b, &k->to, sizeof(r.to.b));
	return r;
}

/* The last batch comes with ENOENT. */
void ebpf_refusals_take(struct ebpf *e, ebpf_refusal_fn fn, void *arg)
{
	struct abi_refusal_key keys[BATCH];
	struct abi_refusal values[BATCH];
	int fd = loaded_map(e, "refusals")->fd, rc = 0;

	for (uint32_t next = 0, *from = NULL; !rc; from = &next) {
		uint32_t n = BATCH;
		rc = bpf_map_lookup_and_delete_batch(fd, from, &next, keys, values, &n, NULL);
		if (rc && errno != ENOENT)
			return;

		for (uint32_t i = 0; i < n; i++) {
			if (!values[i].packets || !values[i].last_ns || keys[i].reason >= DROP_MAX)
				continue;
			struct ebpf_refusal r = refusal_of(&keys[i], &values[i]);
			fn(arg, &r);
		}
	}
}
