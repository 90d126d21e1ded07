#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Starts a machine. machines.py runs it as process 1 of new namespaces; all mounts end with them.
#   boot.sh ROOT HOSTNAME CGROUP              ROOT is the machine's root directory
#   boot.sh ROOT HOSTNAME CGROUP DISK CONSOLE the ext4 image DISK is mounted there, and systemd starts
# The machine's cgroups are those below CGROUP. With systemd it sees only version 2 of them, and cannot change the kernel's
# settings, clock or modules. Without, it has the hierarchies and devices of the host, which the tests need.
set -eu
root=$1 name=$2 cgroup=$3 disk=${4:-} console=${5:-} init=${4:+systemd}
hierarchies=$(findmnt -rn -t cgroup,cgroup2 -o TARGET | grep '^/sys/fs/cgroup')
unified=$(findmnt -rn -t cgroup2 -o TARGET | grep -m 1 '^/sys/fs/cgroup')
for h in $hierarchies; do
	mkdir -p "$h/$cgroup"
	for f in cpuset.cpus cpuset.mems; do # version 1 begins with none
		[ "$h" = "$unified" ] || [ ! -e "$h/$f" ] || cat "$h/$f" >"$h/$cgroup/$f"
	done
	echo 0 >"$h/$cgroup/cgroup.procs"
done

echo "$name" >/proc/sys/kernel/hostname
if [ "$disk" ]; then mount -o loop "$disk" "$root"; else mount --bind "$root" "$root"; fi
cd "$root"
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t tmpfs -o mode=755 run run
version2=$([ "$init" != systemd ] || echo yes)
# With version 2, the crun of Debian 12 raises its limit of locked memory. Where the host forbids that, it gets the host's hierarchies.
if grep -qx 'VERSION_ID="12"' etc/os-release && ! prlimit --memlock=unlimited true 2>/dev/null; then
	version2=""
fi
if [ "$version2" ] || [ "$unified" = /sys/fs/cgroup ]; then
	mount --bind "$unified/$cgroup" sys/fs/cgroup
else
	mount -t tmpfs -o mode=755 cgroups sys/fs/cgroup
	find /sys/fs/cgroup -maxdepth 1 -type l -exec cp -P -t sys/fs/cgroup {} +
	for h in $hierarchies; do
		mount --mkdir --bind "$h/$cgroup" ".$h"
	done
fi
if [ "$init" = systemd ]; then
	mount -t tmpfs -o mode=755 dev dev
	cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
	mount --mkdir -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
	ln -s pts/ptmx dev/ptmx
	touch dev/console
	mount --bind "$console" dev/console
	mount --bind proc/sys/net proc/sys/net
	mount --rbind proc/sys proc/sys
	mount -o remount,bind,ro proc/sys
	mount -o remount,bind,ro sys
	cat /proc/sys/kernel/random/uuid >run/boot_id
	mount --bind run/boot_id proc/sys/kernel/random/boot_id
else
	mount --rbind /dev dev
fi
mkdir run/lock run/old
pivot_root . run/old
cd /
hash -r
umount -l /run/old
rmdir /run/old
ip link set lo up

if [ "$init" = systemd ]; then
	mount --make-rshared /
	echo "booted"
	exec unshare --cgroup setpriv --bounding-set -sys_time,-sys_module,-sys_boot,-syslog,-audit_control,-audit_read env container=other /lib/systemd/systemd
fi
# A cgroup of version 2 that has processes cannot give controllers to its children.
# shellcheck disable=SC2016 # for the next shell
exec unshare --cgroup sh -ec 'mkdir -p "$0/shell"; echo 0 >"$0/shell/cgroup.procs"; echo booted; while :; do sleep 3600 & wait; done' "$unified"
