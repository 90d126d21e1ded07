#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# The steps that look at the machine around Docker. They change nothing.
# shellcheck disable=SC2154 # common.sh has the variables

# Prints "LINK ADDRESS" for each address that other machines may connect to.
addresses() { echo "[$(ip -o addr show scope global | awk '!/ (temporary|tentative) / { sub("/.*", "", $4); print $2, $4 }' | json_list)]"; }

# connects [NUMBER ADDRESS PORT]... prints the numbers of those that take a TCP connection. docker-proxy takes each, and closes it
# at once if the container refuses. This step also runs on the user's computer.
connects() {
	command -v bash >/dev/null || fail "bash is missing, which connects to the published ports"
	# shellcheck disable=SC2016 # bash expands them
	open=$(echo "$@" | xargs -r -n 3 -P 32 timeout 5 bash --norc -c \
		'exec 3<>"/dev/tcp/$1/$2" && { read -r -t 1 -N 1 <&3 || [ $? -gt 128 ]; } && echo "$0"' 2>/dev/null | paste -sd, -)
	echo "[$open]"
}

# Prints the rules of iptables as its commands, and those of nftables behind their table and chain.
rules() {
	for save in iptables-nft-save ip6tables-nft-save iptables-legacy-save ip6tables-legacy-save; do
		"$save" 2>/dev/null | awk -v tool="${save%%-*}" '/^\*/ { table = substr($0, 2) } /^-A/ { print tool, "-t", table, $0 }'
	done
	shown=$(for family in ip ip6; do "${family}tables-nft-save" 2>/dev/null | sed -n "s/^\*\(.*\)/,$family \1,/p"; done | xargs)
	nft list ruleset 2>/dev/null | awk -v shown="$shown" '
		$1 == "table" { table = $2 " " $3; next }
		/^\t[a-z]/ { part = $2; next }
		!index(shown, "," table ",") { $1 = $1; print "nft", table, part, $0 }'
}

# What the plan lists as carried over or not. Paths are written as mountinfo has them.
setup() {
	pid=$(cat /run/docker.pid 2>/dev/null || pidof -s dockerd) || fail "dockerd's process is not found, so its settings cannot be read"
	arguments=$(tr '\0' '\n' <"/proc/$pid/cmdline" | tail -n +2)
	file=$(echo "$arguments" | sed -n 's/^--config-file=//p; /^--config-file$/{n;p;}' | tail -n 1)
	file=/proc/$pid/root${file:-/etc/docker/daemon.json}
	printf '{"Arguments":[%s],' "$(echo "$arguments" | json_list)"
	printf '"File":[%s],' "$([ ! -e "$file" ] || json_list <"$file")"
	printf '"Rules":[%s],' "$(rules | json_list)"
	printf '"Mounts":[%s],' "$(cut -d ' ' -f 3-5 /proc/self/mountinfo | json_list)"
	printf '"Root":%s}\n' "$(readlink -f "$docker_root" | sed 's/ /\\040/g' | json_list)"
}
