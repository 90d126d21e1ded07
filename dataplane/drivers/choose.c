/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which driver a node runs, and its text for the node's status. Pure. */
#include <stdio.h>

#include "dataplane/drivers/driver.h"

/* What the nft driver cannot do. Tests take this list from a node's status instead of having their own. */
#define NFT_LIMITS                                                                                                     \
	"cannot show packets, see handshakes, bring a task to a port of its own node that a task elsewhere on a "      \
	"network of both serves"

/* The programs are written for the verifier of Linux 6.1. An older kernel may have all their helpers as backports. */
static bool is_too_old(const struct driver_probed *probed)
{
	return probed->cause == CAUSE_BPF_VERIFIER && strverscmp(probed->kernel, "6.1") < 0;
}

int driver_decide(const char *want, const struct driver_probed *probed, struct driver_choice *out, struct mesh_err *err)
{
	bool is_auto = !want || !*want || strcmp(want, "auto") == 0, forced = !is_auto && strcmp(want, "ebpf") == 0;
	if (!is_auto && !forced && strcmp(want, "nft") != 0)
		return mesh_fail(err, MESH_E_INVALID, "driver '%s': one of auto, ebpf, nft", want);

	if (!is_auto && !forced) {
		out->drv = &driver_nft;
		out->cause = CAUSE_NFT_CONFIGURED;
		snprintf(out->text, sizeof(out->text), "nft: as configured; " NFT_LIMITS);
	} else if (!probed->code) {
		out->drv = &driver_ebpf;
		snprintf(out->text, sizeof(out->text), "ebpf: kernel %.64s has all it needs", probed->kernel);
	} else if (forced) {
		return mesh_fail(err, probed->code, "driver ebpf%s: %s; meshd --data-plane auto takes nft instead",
		                 probed->tried ? " does not start" : "", probed->why);
	} else if (is_too_old(probed)) {
		out->drv = &driver_nft;
		out->cause = CAUSE_BPF_LACKING;
		snprintf(out->text, sizeof(out->text), "nft: no eBPF (kernel %.64s is older than 6.1); " NFT_LIMITS,
		         probed->kernel);
	} else {
		out->drv = &driver_nft;
		out->cause = probed->cause ?: probed->tried ? CAUSE_BPF_REFUSED : CAUSE_BPF_LACKING;
		snprintf(out->text, sizeof(out->text), "nft: %s (%.160s); " NFT_LIMITS,
		         probed->tried ? "eBPF does not start" : "no eBPF", probed->why);
	}
	return 0;
}
