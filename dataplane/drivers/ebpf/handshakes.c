/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/ebpf/handshakes.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <fcntl.h>

#include "base/os/clock.h"
#include "bpf/outcomes/abi.h"
#include "dataplane/drivers/ebpf/internal.h"
#include "dataplane/state/proxy_fds.h"
#include "outcomes.skel.h"

#define BATCH 256

static_assert(ABI_PROXY_CLIENTS_NET == PROXY_CLIENTS_NET, "the program skips the inner connections of mesh-proxy");

struct handshakes {
	struct outcomes_bpf *skel;
};

static int attach(const struct bpf_program *prog, int cgroup, struct bpf_link **link)
{
	*link = bpf_program__attach_cgroup(prog, cgroup);
	return *link ? 0 : -errno;
}

static int load(struct outcomes_bpf *s, int cgroup, bool refusals)
{
	bpf_program__set_autoload(s->progs.outcome_connect4, refusals);
	bpf_program__set_autoload(s->progs.outcome_connect6, refusals);
	int rc = outcomes_bpf__load(s);
	if (rc)
		return rc;
	rc = attach(s->progs.outcome_tcp, cgroup, &s->links.outcome_tcp);
	if (rc || !refusals)
		return rc;
	rc = attach(s->progs.outcome_connect4, cgroup, &s->links.outcome_connect4);
	if (rc)
		return rc;
	return attach(s->progs.outcome_connect6, cgroup, &s->links.outcome_connect6);
}

int handshakes_open(const char *cgroup, bool refusals, struct handshakes **out, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = open(cgroup, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return mesh_fail(err, -errno, "cgroup '%s'", cgroup);
	ebpf_log_libbpf();
	struct outcomes_bpf *skel = outcomes_bpf__open();
	int rc = skel ? load(skel, fd, refusals) : -errno;
	if (rc) {
		outcomes_bpf__destroy(skel);
		return mesh_fail(err, rc, "the BPF program for sockets needs Linux 5.15 and cgroup v2");
	}
	*out = XNEW(struct handshakes);
	(*out)->skel = skel;
	return 0;
}

static struct handshake_count count_of(const struct abi_handshake_key *k, const struct abi_handshakes *v)
{
	static const enum outcome outcomes[HANDSHAKE_QUOTA] = { [HANDSHAKE_ANSWERED] = OUTCOME_ANSWERED,
		                                                [HANDSHAKE_REFUSED] = OUTCOME_REFUSED,
		                                                [HANDSHAKE_TIMED_OUT] = OUTCOME_TIMED_OUT,
		                                                [HANDSHAKE_ABORTED] = OUTCOME_ABORTED };
	static const enum outcome_reply replies[HANDSHAKE_QUOTA] = { [HANDSHAKE_SERVED] = REPLY_SERVED,
		                                                     [HANDSHAKE_ABANDONED] = REPLY_ABANDONED,
		                                                     [HANDSHAKE_RELEASED] = REPLY_RELEASED,
		                                                     [HANDSHAKE_CUT] = REPLY_CUT };
	struct handshake_count c = { .netns = k->netns,
		                     .reply = replies[k->end],
		                     .event = { .inbound = k->inbound,
		                                .port = k->port,
		                                .outcome = outcomes[k->end],
		                                .count = v->count,
		                                .at_ms = v->last_ns / NS_PER_MS } };
	memcpy(c.peer.b, k->peer, sizeof(c.peer.b));
	return c;
}

/* The last batch comes with ENOENT. */
void handshakes_take(struct handshakes *h, handshakes_fn fn, void *arg)
{
	struct abi_handshake_key keys[BATCH];
	struct abi_handshakes values[BATCH];
	int fd = bpf_map__fd(h->skel->maps.handshakes), rc = 0;
	for (uint32_t next = 0, *from = NULL; !rc; from = &next) {
		uint32_t n = BATCH;
		rc = bpf_map_lookup_and_delete_batch(fd, from, &next, keys, values, &n, NULL);
		if (rc && errno != ENOENT)
			return;
		for (uint32_t i = 0; i < n; i++) {
			if (keys[i].end >= HANDSHAKE_QUOTA || !values[i].last_ns)
				continue;
			struct handshake_count c = count_of(&keys[i], &values[i]);
			fn(arg, &c);
		}
	}
}

void handshakes_close(struct handshakes *h)
{
	if (h)
		outcomes_bpf__destroy(h->skel);
	free(h);
}
