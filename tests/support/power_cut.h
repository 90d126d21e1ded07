/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a disk whose power can be cut: an ext4 in a file, mounted in a mount namespace of the test. power_cut uses the
 *       file system's own "shutdown", which loses all data that was not synced. The disk is gone when the process ends.
 */
#pragma once

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#define FS_SHUTDOWN _IOR('X', 125, uint32_t) /* EXT4_IOC_SHUTDOWN */
#define FS_SHUTDOWN_NO_LOG_FLUSH 2

struct power_disk {
	char dir[64], mnt[80];
};

/* Runs a shell script; $D is the directory. */
static inline int power_sh(const char *script, const char *dir)
{
	char cmd[512];
	snprintf(cmd, sizeof(cmd), "D=%s; %s", dir, script);
	return system(cmd);
}

static inline int power_on(struct power_disk *d)
{
	return power_sh("mount -o loop $D/disk $D/mnt 2>/dev/null", d->dir);
}

/* Nonzero: needs root, loop devices and mkfs.ext4. */
static inline int power_disk_make(struct power_disk *d)
{
	strcpy(d->dir, "/tmp/mesh-power-XXXXXX");
	if (!mkdtemp(d->dir))
		return -1;
	snprintf(d->mnt, sizeof(d->mnt), "%s/mnt", d->dir);
	if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
	    power_sh("mkdir $D/mnt && truncate -s 64M $D/disk", d->dir) ||
	    power_sh("PATH=$PATH:/sbin:/usr/sbin mkfs.ext4 -q $D/disk 2>/dev/null", d->dir))
		return -1;
	return power_on(d);
}

/* Cuts the power and mounts the disk again. */
static inline int power_cut(struct power_disk *d)
{
	uint32_t how = FS_SHUTDOWN_NO_LOG_FLUSH;
	int fd = open(d->mnt, O_RDONLY | O_CLOEXEC), rc = fd < 0 || ioctl(fd, FS_SHUTDOWN, &how);
	close(fd);
	return rc || umount2(d->mnt, 0) || power_on(d) ? -1 : 0;
}

static inline void power_disk_free(struct power_disk *d)
{
	(void)umount2(d->mnt, MNT_DETACH);
	(void)power_sh("rm -rf $D", d->dir);
}
