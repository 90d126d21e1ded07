#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Installs or upgrades meshd on a machine, and starts it. The package follows on standard input. Errors go to standard error.
#   size       bytes of the package; 0: only start what is installed
#   kind       deb, or tar (the archive with install.sh)
#   firewall   ufw, firewalld, or empty: leave it alone
#   tunnels    the ports of a data path port other than 4789, for firewall.sh, which precedes this script
#   new        yes: the machine is no node yet, and also gets the programs that names and the firewall need
#   login      [set by ssh] the user, who may then use the daemon
# It goes on to its end when the connection breaks.
set -u
trap '' HUP PIPE
size=${size:-0} kind=${kind:-deb} firewall=${firewall:-} tunnels=${tunnels:-} new=${new:-} login=${login:-root}
dir=/var/cache/mesh-install log=/var/cache/mesh-install/log
fail() {
	echo "$*" >&2
	exit 1
}
# dpkg says why in the line after its error.
reason() {
	said=$(awk '(/^(E:|dpkg: error)| Depends: |not found|missing/ || why) && !seen[$0]++ { print } { why = /^dpkg: error/ }' "$log" | head -n 4)
	[ "$said" ] || said=$(tail -n 2 "$log")
	echo "$said" | xargs -d '\n' | tr -s ' '
}

# A new machine's own apt may still run, and DPkg::Lock::Timeout does not cover the lock of the lists.
update() {
	for _ in $(seq 150); do
		said=$(LC_ALL=C apt-get -q update 2>&1) && return
		case $said in *"Could not get lock"*) sleep 2 ;; *) break ;; esac
	done
	echo "$said"
	return 1
}
apt_install() {
	export DEBIAN_FRONTEND=noninteractive
	set -- apt-get -y -q -o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confold install "$@"
	"$@" || { update && "$@"; }
}
install_deb() {
	DEBIAN_FRONTEND=noninteractive dpkg --configure -a # an earlier run may have been interrupted
	apt_install --reinstall --allow-downgrades "$dir/meshd.deb"
}
install_tar() {
	if ! command -v crun || [ ! -e /usr/share/containers/seccomp.json ]; then # the archive does not have them
		if command -v apt-get; then
			apt_install crun golang-github-containers-common
		elif command -v dnf; then
			dnf -y -q install crun containers-common
		fi
	fi
	tar -C "$dir" -xzf "$dir/meshd.tar" && sh "$dir"/*/install.sh
}

# The package only recommends these, and some images tell apt to skip that. A node works without them, so a failure is a warning.
install_recommended() {
	lacking=""
	pairs="haproxy:haproxy uacme:uacme nft:nftables"
	[ -d /sys/module/wireguard ] || PATH=$PATH:/usr/sbin modprobe -qn wireguard 2>/dev/null || pairs="$pairs wireguard-go:wireguard-go"
	for pair in $pairs; do
		! PATH=$PATH:/usr/sbin command -v "${pair%:*}" >/dev/null || continue
		if command -v apt-get; then apt_install "${pair#*:}"; else dnf -y -q install "${pair#*:}"; fi >/dev/null 2>&1 </dev/null ||
			lacking="$lacking ${pair#*:}"
	done
	[ -z "$lacking" ] || echo "warning: install these packages by hand, for names, the firewall and encryption:$lacking"
}

if [ "$size" -gt 0 ]; then
	rm -rf "$dir"
	mkdir -p "$dir"
	head -c "$size" >"$dir/meshd.$kind"
	[ "$(wc -c <"$dir/meshd.$kind")" = "$size" ] || fail "the connection broke while the package was copied"
	"install_$kind" >"$log" 2>&1 </dev/null || fail "the package cannot be installed: $(reason)"
	rm -rf "$dir"
fi
[ -z "$new" ] || install_recommended
[ ! -d /run/systemd/system ] || systemctl -q enable --now meshd.socket meshd.service </dev/null || fail "the daemon does not start: journalctl -u meshd"
user=${login%% *}
[ "$user" = root ] || ! getent group mesh >/dev/null || usermod -aG mesh "$user"
case $firewall in
ufw) ufw_open "$tunnels" >/dev/null || fail "ufw does not open the cluster's ports" ;;
firewalld) firewalld_open "$tunnels" || fail "firewalld does not open the cluster's ports" ;;
esac
i=0
until DOCKER_CONTEXT=default timeout 10 meshctl version >/dev/null 2>&1; do
	i=$((i + 1))
	[ $i -lt 120 ] || fail "the daemon does not answer: journalctl -u meshd"
	sleep 0.5
done
