/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a machine lacks to confine containers: for docker info, doctor, and the refusal of a limit. */
#include "base/core/mem.h"
#include "control/agent/oci/parts.h"

#define CONTROLLER_MEND "turn the controller on in the kernel's command line or configuration"

const char *oci_limit_lacking(const struct oci_host *h, const struct md_limit *lim,
                              const struct md_privilege_spec *more)
{
	if (!h->memory && (lim->memory_bytes || more->memory_reservation))
		return "memory";
	if (!h->swap && more->memory_swap > 0)
		return "swap";
	if (!h->cpu && (lim->nano_cpus || more->cpu_shares > 0))
		return "CPU time";
	return !h->pids && lim->pids > 0 ? "processes" : NULL;
}

int oci_limits_check(const struct oci_host *h, const struct md_limit *lim, const struct md_privilege_spec *more,
                     struct mesh_err *err)
{
	const char *what = oci_limit_lacking(h, lim, more);
	return what ? mesh_fail_as(err, CAUSE_LIMITS, MESH_E_UNSUPPORTED,
	                           "the cgroups of this node cannot limit %s: remove the limit, or " CONTROLLER_MEND,
	                           what)
	            : 0;
}

void oci_host_each_lack(const struct oci_host *h, void (*fn)(void *arg, const struct oci_lack *l), void *arg)
{
	const struct {
		bool has;
		const char *what;
	} limits[] = { { h->memory, "memory" },
		       { h->swap || !h->memory, "swap" },
		       { h->cpu, "CPU time" },
		       { h->pids, "processes" } };
	struct mesh_err err = { 0 };
	if (oci_seccomp_check(&err)) {
		CLEAN_FREE char *text = xasprintf("only unconfined containers start: %s", err.msg);
		fn(arg, &(struct oci_lack){ "seccomp", true, text, SECCOMP_MEND });
	}
	if (h->apparmor_enabled && !h->apparmor)
		fn(arg, &(struct oci_lack){ "apparmor", false,
		                            "the kernel has AppArmor, but containers run without a profile",
		                            "install the package apparmor, and restart meshd" });
	for (size_t i = 0; i < ARRAY_SIZE(limits); i++) {
		CLEAN_FREE char *text = xasprintf("cgroups cannot limit %s: new containers with such a limit are "
		                                  "refused, earlier ones run without it",
		                                  limits[i].what);
		if (!limits[i].has)
			fn(arg, &(struct oci_lack){ "limits", false, text, CONTROLLER_MEND });
	}
}
