#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# The steps that concern Docker's engine.
# shellcheck disable=SC2154 # common.sh has the variables

# helper_image CLIENT: an image with this machine's sleep, because the images of services may have no programs.
helper_image() {
	! "$1" image inspect "$helper" >/dev/null 2>&1 || return 0
	if [ "$1" = meshctl ]; then
		helper_image docker
		docker save "$helper" | meshctl load -q >/dev/null
		return
	fi
	# shellcheck disable=SC2046 # a list of paths
	tar -ch --hard-dereference -C /bin sleep $(ldd /bin/sleep | grep -o '/[^ ]*') 2>/dev/null | docker import - "$helper" >/dev/null
}

reader_runs() { reader=$(docker ps -q --filter "label=com.docker.swarm.service.id=$1") && [ -n "$reader" ]; }

# read_secrets SERVICE-ID copies them from the tmpfs of its task to that of /run.
read_secrets() {
	[ "$(stat -f -c %T "$memory")" = tmpfs ] || fail "$memory is on a disk, so it cannot hold secrets"
	await 60 reader_runs "$1" || fail "the task that reads the secrets does not start: docker service ps --no-trunc $helper"
	rm -rf "$memory/secrets" "$memory/part"
	cp -r "/proc/$(docker inspect --format '{{.State.Pid}}' "$reader")/root/run/secrets" "$memory/part"
	mv "$memory/part" "$memory/secrets"
}
print_secrets() {
	printf '{"":""'
	for file in "$memory"/secrets/*; do
		[ -e "$file" ] || continue
		printf ',"%s":"' "${file##*/}"
		base64 -w 0 "$file"
		printf '"'
	done
	echo '}'
}
drop_secrets() { rm -rf "$memory/secrets" "$memory/part"; }

# Leaving deletes the node's keys and Raft's log. Hard links keep them, with all that is appended until then.
save_swarm() {
	root=$(root_of docker)
	[ -e "$root/swarm/docker-state.json" ] || fail "$root/swarm has no state of a swarm"
	rm -rf "$root/swarm.part"
	cp -al "$root/swarm" "$root/swarm.part" 2>/dev/null || { rm -rf "$root/swarm.part" && cp -a "$root/swarm" "$root/swarm.part"; }
	rm -rf "$root/swarm.adopted"
	mv "$root/swarm.part" "$root/swarm.adopted"
	sync -f "$root"
}
await_tasks() { await "$2" tasks_have_ended "$1" || fail "tasks do not stop: see $1 ps"; }
leave_swarm() {
	! has_left docker || return 0
	tasks_have_ended docker || fail "tasks still run: see docker ps"
	save_swarm
	docker swarm leave --force >/dev/null || await 30 has_left docker
}

stop_docker() {
	[ -e "$state/containers" ] || docker ps -q | store containers
	systemctl stop docker.socket 2>/dev/null || true # not every installation has it
	systemctl stop docker.service
}
# Containers without a restart policy would stay stopped.
start_docker() {
	[ -e "$state/containers" ] || return 0
	systemctl start docker.service
	while read -r id; do docker start "$id" >/dev/null || true; done <"$state/containers" # one with --rm is gone
	unmark containers
}

# Since Docker 29.8 a docker-proxy has each port of the routing mesh, and there is no chain DOCKER-INGRESS.
ports_are_free() { [ -z "$(ss -Hlnu "sport = :$1")" ] && ! ss -Hlntup | grep -E '"(dockerd|docker-proxy)"' | grep -qE ":($2) "; }
# free_ports VXLAN-PORT PORT|PORT|... Docker keeps 7946 until it restarts if no peer has heard that it leaves.
free_ports() {
	patience=2
	[ -z "$(docker ps -q)" ] || patience=15
	if ! await $patience ports_are_free "$@"; then
		stop_docker
		start_docker
		await 10 ports_are_free "$@" || fail "Docker does not free the swarm's ports: restart the machine"
	fi
	iptables -w -t nat -F DOCKER-INGRESS 2>/dev/null || true # the chain may not exist
}

check_saved() {
	has_left docker || return 0
	certificate=$(root_of docker)/swarm.adopted/certificates/swarm-node.crt
	[ -e "$certificate" ] || fail "there is no way back, because $certificate is missing"
	! command -v openssl >/dev/null || openssl x509 -checkend 600 -in "$certificate" >/dev/null ||
		fail "there is no way back, because the node's certificate for the swarm has expired"
}
restore_swarm() {
	has_left docker || return 0
	root=$(root_of docker)
	rm -rf "$root/swarm.part"
	cp -a "$root/swarm.adopted" "$root/swarm.part"
	rm -f "$root/swarm.part/worker/tasks.db" # the managers say what runs
	mv "$root/swarm.part/docker-state.json" "$root/swarm.part/last"
	stop_docker
	cp -a "$root/swarm.part/." "$root/swarm/"
	sync -f "$root"
	mv "$root/swarm/last" "$root/swarm/docker-state.json" # this file makes the engine a node
	rm -rf "$root/swarm.part"
	start_docker
}

gossips() { [ -n "$(ss -Hlnt 'sport = :7946')" ]; }
await_gossip() { await 180 gossips || fail "the swarm's managers do not find each other: journalctl -u docker"; }

remove_helpers() {
	for client in docker meshctl; do
		for id in $("$client" ps -aq --filter "label=$helper" 2>/dev/null); do "$client" rm "$id" >/dev/null; done
		"$client" rmi "$helper" >/dev/null 2>&1 || true # not every machine has it
	done
	stop_trial
	root=$(root_of docker)
	has_left docker || rm -rf "$root/swarm.adopted"
}
