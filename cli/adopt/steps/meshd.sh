#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# The steps that concern meshd.
# shellcheck disable=SC2154 # common.sh has the variables

install_rsync() {
	! command -v rsync >/dev/null || return 0
	export DEBIAN_FRONTEND=noninteractive
	set -- apt-get -y -q -o DPkg::Lock::Timeout=300 install rsync
	{ "$@" || { apt-get -q update && "$@"; } || dnf -y -q install rsync; } >/dev/null 2>&1 </dev/null 9>&- ||
		fail "rsync cannot be installed: install it by hand"
}

# configure LINE... Tasks that mount Docker's socket get meshd's, and the host keeps Docker's.
configure() {
	grep -q '^ *docker-socket *=' "$conf" || set -- "$@" 'docker-socket = tasks'
	for line; do
		! grep -qxF "$line" "$conf" || continue
		mark reconfigured
		printf '\n%s\n' "$line" >>"$conf"
	done
	[ -e "$state/reconfigured" ] || return 0
	systemctl restart meshd.service
	await 60 meshctl version >/dev/null 2>&1 || fail "meshd does not start with Docker's settings in $conf: journalctl -u meshd"
	unmark reconfigured
}

# trust_registries HOST:PORT...
trust_registries() {
	for registry; do
		grep -qsxF "$registry" /etc/mesh/insecure-registries || printf '\n%s\n' "$registry" >>/etc/mesh/insecure-registries
	done
}

try_container() {
	helper_image meshctl
	said=$(meshctl run --rm --network none "$helper" /sleep 0 2>&1) || fail "meshd cannot run containers: $(echo "$said" | head -n 1)"
	meshctl rmi "$helper" >/dev/null
}

# copy_images [ID NAME TAG]... With containerd's image store, Docker's id is not that of the loaded image.
copy_images() {
	while [ $# -gt 0 ]; do
		id=$1
		if ! meshctl image inspect "$id" >/dev/null 2>&1; then
			said=$(docker save "$id" | meshctl load -q 2>&1) || fail "image $2 cannot be copied: $(echo "$said" | tail -n 1)"
			id=${said##* }
		fi
		meshctl tag "$id" "$2"
		[ -z "$3" ] || meshctl tag "$id" "$3"
		shift 3
	done
}

# The trial is a daemon that checks specs while Docker has the ports. It has its own network, and its files are in memory.
trial_has_ended() { flock -n "$memory/trial" true; }
stop_trial() {
	[ -d "$memory/trial" ] || return 0
	trial_has_ended || kill "$(cat "$memory/trial/pid")"
	await 60 trial_has_ended || fail "the trial daemon does not end"
	find /sys/fs/cgroup/mesh-trial /sys/fs/cgroup/*/mesh-trial -type d -delete 2>/dev/null || true # only one of the paths exists
	rm -rf "$memory/trial"
}
# start_trial ADDRESS
start_trial() {
	stop_trial
	install -d -m 700 "$memory" "$memory/trial"
	# shellcheck disable=SC2016 # the inner shell expands them
	setsid flock -o "$memory/trial" unshare --net --mount sh -ec '
		echo $$ >"$1/pid"
		mkdir "$1/state"
		mount -t tmpfs trial "$1/state"
		ip link add eth0 type veth peer name eth1
		case $2 in *:*) ip addr add "$2" dev eth0 nodad ;; *) ip addr add "$2" dev eth0 ;; esac
		for link in lo eth0 eth1; do ip link set $link up; done
		exec timeout 900 meshd --config /dev/null --state "$1/state/lib" --run "$1/state/run" --socket "$1/sock" \
			--name mesh-trial --docker-socket off --data-plane nft --public-acme off' sh "$memory/trial" "$1" \
		</dev/null >"$memory/trial/log" 2>&1 9>&- &
	await 60 command meshctl -H "unix://$memory/trial/sock" version >/dev/null 2>&1 ||
		fail "the trial daemon does not start: $(tail -n 1 "$memory/trial/log")"
}

# Leaving kills the tasks, so they are stopped first. No new ones come, because the nodes are paused.
leave_cluster() {
	! has_left meshctl || return 0
	for id in $(meshctl ps -q --filter "label=$task_label"); do meshctl stop "$id" >/dev/null & done
	wait
	meshctl swarm leave --force >/dev/null
}
