#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# The steps that `meshctl swarm adopt` runs on a machine are the functions in this folder. hosts.c sends all files, and one call.
# A step can be repeated, and goes on to its end when the connection breaks. The last line of its errors is shown.
# shellcheck disable=SC2034 # the other files use the variables
set -eu
trap '' HUP PIPE
export LC_ALL=C
unset DOCKER_CONTEXT DOCKER_HOST DOCKER_TLS_VERIFY MESH_HOST
state=/var/lib/mesh-adopt memory=/run/mesh-adopt helper=mesh-adopt conf=/etc/mesh/meshd.conf
task_label=com.docker.swarm.service.name

fail() {
	echo "$*" >&2
	exit 1
}
docker() { command docker -H unix:///var/run/docker.sock "$@"; }
meshctl() { command meshctl -H unix:///run/mesh/mesh.sock "$@"; }
# A daemon that this starts must not inherit the lock.
systemctl() { command systemctl "$@" 9>&- </dev/null; }
# `docker info` takes 20 s on a manager without a majority, so these two do not ask it again.
root_of() { if [ "$1" = docker ] && [ "${docker_root:-}" ]; then echo "$docker_root"; else "$1" info --format '{{.DockerRootDir}}'; fi; }
has_left() {
	if [ "$1" = docker ]; then
		[ ! -e "${docker_root:?}/swarm/docker-state.json" ]
	else
		[ "$(meshctl info --format '{{.Swarm.LocalNodeState}}')" = inactive ]
	fi
}
tasks_have_ended() { running=$("$1" ps -q --filter label=$task_label) && [ -z "$running" ]; }
json_list() { iconv -c -f UTF-8 -t UTF-8 | sed 's/[\\"]/\\&/g; s/[[:cntrl:]]/ /g; s/.*/"&"/' | paste -sd, -; }

# await SECONDS COMMAND...
await() {
	deadline=$(($(date +%s) + $1))
	shift
	until "$@"; do
		[ "$(date +%s)" -lt $deadline ] || return 1
		sleep 0.1
	done
}

# Waits for a step that an interrupted command has left running.
enter() {
	[ -d $memory ] || return 0
	exec 9<$memory
	flock 9
}

# ---- records ----

# begin HOME: the machine HOME keeps the records of this adoption.
begin() {
	install -d -m 700 $state $memory
	echo "$1" | store home
}
store() {
	cat >"$state/$1.part"
	[ $# = 1 ] || [ "$(wc -c <"$state/$1.part")" = "$2" ] || fail "the connection broke"
	sync "$state/$1.part"
	mv "$state/$1.part" "$state/$1"
	sync $state
}
load() { cat "$state/$1"; }
mark() { store "$1" </dev/null; }
unmark() { rm -f "$state/$1"; }

ports_of() { awk '$5 !~ /^(127\.|\[::1\])/ { n = split($5, at, ":"); print at[n] "/" $1 }' | json_list; }
look() {
	env docker --version >/dev/null 2>&1 || fail "Docker is not installed there"
	mesh='"Mesh":"absent"'
	! command -v meshd >/dev/null ||
		mesh=$(meshctl info --format '"Mesh":"{{.Swarm.LocalNodeState}}","MeshID":"{{.Swarm.NodeID}}"') || mesh='"Mesh":"stopped"'
	listening=$(ss -Hlntup | grep -vE '"(dockerd|docker-proxy|meshd)"' | ports_of)
	reserved=$(ss -Hlntup | grep '"dockerd"' | ports_of)
	proxied6=$(ss -6 -Hlntup | grep '"docker-proxy"' | ports_of)
	marks=$([ ! -d $state ] || find $state -mindepth 1 -maxdepth 1 -printf '%f\n' | json_list)
	echo "{$mesh,\"Listening\":[$listening],\"Reserved\":[$reserved],\"Marks\":[$marks],\"Home\":\"$(cat $state/home 2>/dev/null)\","
	echo "\"Proxied6\":[$proxied6],\"Client\":\"$(echo "${login:-}" | cut -s -d ' ' -f 2)\",\"Run\":\"$(stat -f -c %T /run)\"}"
}

joined() { cat "$docker_root/swarm/docker-state.json"; }

forget() {
	rm -rf $state.old $memory
	[ ! -d $state ] || mv $state $state.old
	rm -rf $state.old
}
