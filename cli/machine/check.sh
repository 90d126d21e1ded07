#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# What `meshctl machine add` asks a machine, in one run over ssh. Prints facts, "name value" a line, and changes nothing.
#   managers     addresses of the cluster's managers, "10.0.0.1:2377 ..."
#   login        [set by ssh] user, and both addresses of the connection
# cli/machine/facts.c reads and judges them. firewall.sh precedes this script.
managers=${managers:-}
have() { command -v "$1" >/dev/null 2>&1; }
now() { echo "$1 $(date +%s.%N)"; }

now begin
echo "login ${login:-}"
echo "host $(uname -n)"
echo "arch $(uname -m)"
echo "kernel $(uname -r)"
# shellcheck disable=SC1091 # the file of that machine
[ ! -r /etc/os-release ] || (. /etc/os-release && echo "os ${PRETTY_NAME:-}" && echo "distribution ${ID:-} ${VERSION_ID:-}")
getconf GNU_LIBC_VERSION 2>/dev/null | sed 's/^glibc/libc/'
! have dpkg || echo "deb $(dpkg --print-architecture)"
[ ! -e /sys/kernel/btf/vmlinux ] || echo "btf yes"
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then echo "cgroup 2"; elif [ -d /sys/fs/cgroup/unified ]; then echo "cgroup hybrid"; else echo "cgroup 1"; fi
! have systemd-detect-virt || echo "container $(systemd-detect-virt -c)"
[ ! -d /run/systemd/system ] || echo "systemd yes"
# A kernel without modules does not say what it has.
[ -d /sys/module/vxlan ] || [ ! -d "/lib/modules/$(uname -r)" ] || modprobe -nq vxlan || echo "vxlan no"
df -Pk /var/lib | awk 'NR == 2 { print "disk", $4 }'
awk '/^MemTotal:/ { print "memory", $2 }' /proc/meminfo
echo "cpus $(getconf _NPROCESSORS_ONLN)"

ss -Hlntup 2>/dev/null | awk '{ n = split($5, at, ":"); port = at[n]; name = "-" }
	port == 2377 || port == 7946 || port == 4789 {
		if (match($0, /\(\("[^"]*"/)) name = substr($0, RSTART + 3, RLENGTH - 4)
		print "port", port "/" $1, name }' | sort -u
[ ! -e /var/lib/docker/swarm/docker-state.json ] || echo "docker swarm"
! have pidof || ! pidof dockerd >/dev/null || echo "docker running"

# Networks that are only reached through this machine's links; meshd's own links are left out.
ip -4 route show 2>/dev/null | awk '$1 ~ /^[0-9]/ && !/ dev mesh/ { print "route", $1, / scope link/ ? "link" : "via" }'
for m in $managers; do
	host=${m%:*} host=${host#[} host=${host%]}
	ip route get "$host" 2>/dev/null | sed -n 's/.* src \([0-9a-f.:]*\).*/source \1/p'
	! have bash || { timeout 5 bash -c ": </dev/tcp/$host/${m##*:}" 2>/dev/null && echo "reach $m yes"; } || echo "reach $m no"
done

if have ufw && ufw status 2>/dev/null | grep -q '^Status: active'; then
	echo "firewall ufw $(ufw_open_ports)"
elif have firewall-cmd && [ "$(firewall-cmd --state 2>/dev/null)" = running ]; then
	echo "firewall firewalld $(firewalld_open_ports)"
elif have nft && nft list chains 2>/dev/null | grep -q 'hook input .*policy drop'; then
	echo "firewall nftables"
fi

if have meshd; then
	echo "release $(meshd --version | awk '{ print $NF }')"
	DOCKER_CONTEXT=default timeout 20 meshctl info --format 'node {{.Swarm.LocalNodeState}} {{.Swarm.NodeID}}' 2>/dev/null
fi
now end
