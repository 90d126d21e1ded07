/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/apparmor.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/os/spawn.h"
#include "control/agent/task/prepare.h"

#define ABI "abi/3.0"

/*
 * Containers of docker's engine on the same machine use this profile too, so it allows and forbids the same. The abi
 * leaves kinds of access unmediated that later kernels mediate.
 */
static const char rules[] = "profile " APPARMOR_PROFILE " flags=(attach_disconnected,mediate_deleted) {\n"
			    "  network, capability, file, umount, unix,\n"
			    "  deny mount,\n"
			    "  signal (receive) peer=unconfined,\n"
			    "  signal (receive) peer=crun,\n"
			    "  signal (receive) peer=runc,\n"
			    "  signal (send, receive) peer=" APPARMOR_PROFILE ",\n"
			    "  ptrace peer=" APPARMOR_PROFILE ",\n"
			    /* Of /proc, processes and the limits of shared memory can be written. */
			    "  deny /proc/* w,\n"
			    "  deny /proc/[^0-9s]*/** w,\n"
			    "  deny /proc/s[^ey]*/** w,\n"
			    "  deny /proc/sysv*/** w,\n"
			    "  deny /proc/sys/[^k]** w,\n"
			    "  deny /proc/sys/kernel/[^s]** w,\n"
			    "  deny /proc/sys/kernel/s[^h]** w,\n"
			    "  deny /proc/sys/kernel/sh[^m]** w,\n"
			    "  deny /proc/{kcore,sysrq-trigger} rwkl,\n"
			    /* Of /sys, only cgroups. */
			    "  deny /sys/[^f]** wkl,\n"
			    "  deny /sys/f[^s]** wkl,\n"
			    "  deny /sys/fs/[^c]** wkl,\n"
			    "  deny /sys/fs/c[^g]** wkl,\n"
			    "  deny /sys/{firmware,kernel/security,devices/virtual/powercap}/** rwkl,\n"
			    "}\n";

/* "docker-default (enforce)", one a line; without AppArmor there is no such file. */
static bool loaded(void)
{
	char line[512];
	bool found = false;
	CLEAN_FILE FILE *f = fopen("/sys/kernel/security/apparmor/profiles", "re");
	while (f && !found && fgets(line, sizeof(line), f))
		found = !strncmp(line, APPARMOR_PROFILE " ", sizeof(APPARMOR_PROFILE));
	return found;
}

bool apparmor_load(const char *run_dir)
{
	if (loaded())
		return true;
	struct mesh_err err = { 0 };
	CLEAN_FREE char *file = xasprintf("%s/" APPARMOR_PROFILE, run_dir);
	bool abi = access("/etc/apparmor.d/" ABI, R_OK) == 0;
	CLEAN_FREE char *text = xasprintf("%s%s", abi ? "abi <" ABI ">,\n" : "", rules);
	int rc = fs_write(file, text, strlen(text), 0600, FS_CACHED, &err);
	if (!rc)
		rc = spawn_run(&(struct spawn){ .argv = (const char *[]){ "apparmor_parser", "-Kr", file, NULL } },
		               TOOL_TIMEOUT_MS);
	(void)unlink(file);
	if (!rc && loaded())
		return true;
	log_warn("the AppArmor profile cannot be loaded rc=%d", rc);
	return false;
}
