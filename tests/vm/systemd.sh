#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs as a service in a guest with systemd (VM_DISK of boot.sh): the package is installed, used, upgraded under load and, after a
# reboot under load, removed and purged. Then `meshctl machine add` installs it again.
#   VM_PHASE   1: until the reboot, 2: after it
set -u
ok=0 bad=0
now() { cut -d. -f1 /proc/uptime; }
check() { # NAME COMMAND...
	name=$1 since=$(now); shift
	if out=$("$@" 2>&1); then ok=$((ok + 1)) said=ok; else bad=$((bad + 1)) said="not ok"; fi
	echo "$said $name  $(($(now) - since)) s"
	[ "$said" = ok ] || { echo "$out" | tail -n 15; journalctl -q --no-pager -o cat -n 15 -u meshd -u meshd.socket; }
}
until_true() { i=0; until "$@" >/dev/null 2>&1; do i=$((i + 1)); [ $i -lt 240 ] || { "$@"; return 1; }; sleep 0.5; done; }
active() { systemctl is-active meshd.socket meshd.service; }
serves() { curl -sf -m 10 http://10.9.0.1:8080/; }
running() { [ "$(meshctl service ls --format '{{.Replicas}}')" = 2/2 ]; }
same() { [ "$1" = "$2" ] || { echo "$1, not $2"; return 1; }; }
tasks() { meshctl ps -q --no-trunc | sort | xargs; }
main_pid() { systemctl show -P MainPID meshd; }
replaced() { p=$(main_pid); [ "$p" != 0 ] && [ "$p" != "$1" ]; }
socket_file() { stat -c %i /run/mesh/mesh.sock; }
none_failed() { tail -n 1 /srv/load | cut -c1-2000; grep -q '"failures":\[\]' /srv/load; }
limited() { cat /sys/fs/cgroup/mesh/*/memory.max | grep -qx 67108864; }
user_of_group() { runuser -u daemon -G mesh -- meshctl version && ! runuser -u daemon -- meshctl version; }
nothing_left() {
	mkdir -p /run/disk
	mount /dev/vda /run/disk # below u what differs from this machine; c: a removed file
	! find /run/disk/u/etc /run/disk/u/usr /run/disk/u/var /run/disk/srv /run/mesh /sys/fs/cgroup \( -path '*/var/lib/dpkg' -o -path '*/var/cache' \) -prune -o \
		-name '*mesh*' ! -type c -print 2>/dev/null | grep . &&
		! getent group mesh && ! pgrep -a 'mesh|echo-server' && [ "$(ip -br link | awk '{ print $1 }' | xargs)" = "lo eth0" ] && [ -z "$(nft list tables)" ]
}

# Reading the file lists of all packages of this machine would take minutes here: dpkg knows only what the package depends on.
few_packages() {
	rm -f /var/lib/man-db/auto-update /usr/sbin/policy-rc.d # the second may forbid to start services
	wanted=$(dpkg-deb -f "$MESH_BUILD"/meshd_*.deb Depends | tr ',' '\n' | awk '{ print $1 }' | xargs)
	awk -v RS= -v ORS='\n\n' -v wanted=" $wanted " 'index(wanted, " " $2 " ")' /var/lib/dpkg/status >/srv/status
	cp /srv/status /var/lib/dpkg/status
}

# A second node in a network namespace, with the client. It is in no unit that the shutdown ends, so it stands for another machine.
OTHER="nsenter --net=/run/netns/other $MESH_BUILD/meshd --config /dev/null --name other --hostname other --state /srv/other --run /run/other"
OTHER="$OTHER --docker-socket off --data-plane nft"
other() { meshctl -H unix:///run/other/mesh.sock "$@"; }
other_serves() { nsenter --net=/run/netns/other curl -sf -m 10 http://10.9.1.2:8080/; }
add_other() {
	ip netns add other &&
		ip link add eth1 up type veth peer name eth0 netns other && ip addr add 10.9.1.1/24 dev eth1 &&
		printf 'link set lo up\nlink set eth0 up\naddr add 10.9.1.2/24 dev eth0\nroute add default via 10.9.1.1\n' | ip -n other -batch - || return
	$OTHER >/srv/other.log 2>&1 &
	echo $! >/run/other.pid
	until_true other version && other load -q -i "$MESH_BUILD/images/mesh-demo.tar" &&
		other swarm join --token "$(meshctl swarm join-token -q worker)" --advertise-addr 10.9.1.2 --data-path-addr 10.9.1.2 10.9.0.1:2377
}
# The unit stops after meshd. It ends the load and the other node, and notes how long the shutdown has taken until then.
begin_traffic() {
	cat >/run/traffic.sh <<-STOP
		echo \$((\$(cut -d. -f1 /proc/uptime) - \$(cat /run/since))) >/srv/took
		echo "more 10" >/srv/end
		until grep -q '^done' /srv/load; do sleep 0.2; done
		kill \$(cat /run/holder.pid)
		until grep -q failures /srv/load; do sleep 0.2; done
		kill -9 \$(cat /run/other.pid)
		$OTHER --purge
	STOP
	nsenter --net=/run/netns/other "$MESH_BUILD/bench/loadgen" --timeout 20000 new:2 new:1:1500 10.9.1.2:8080 </srv/end >/srv/load 2>&1 &
	sleep 9999 >/srv/end 2>&1 &
	echo $! >/run/holder.pid
	systemd-run -q --unit traffic -p Before=meshd.service -p RemainAfterExit=yes -p 'RequiresMountsFor=/srv /run/netns/other' \
		-p 'ExecStop=/bin/sh /run/traffic.sh' true &&
		until_true grep "first answer" /srv/load
}

ip link add eth0 type dummy
ip addr add 10.9.0.1/24 dev eth0
ip link set eth0 up
ip route add default via 10.9.0.2

if [ "$VM_PHASE" = 1 ]; then
	echo "kernel $(uname -r), $(systemctl --version | head -n 1)"
	few_packages
	check "install the release before" dpkg -i "$MESH_BUILD/deb/before.deb"
	check "the daemon and its socket are up" active
	check "the group of the socket may use it, and nobody else" user_of_group
	printf 'state = /srv/mesh\n' >>/etc/mesh/meshd.conf # containers need a file system that overlayfs can write to
	check "restart with a changed configuration" systemctl restart meshd
	check "init" meshctl swarm init
	check "load" meshctl load -q -i "$MESH_BUILD/images/mesh-demo.tar"
	check "create" meshctl service create -q -d --name web --replicas 2 -p 8080:8000 --limit-memory 64M mesh-demo:1
	check "two tasks run" until_true running
	check "the published port answers" until_true serves
	meshctl node inspect --pretty self | grep '^Data Plane'
	check "limits" limited
	tasks=$(tasks) file=$(socket_file) pid=$(main_pid)

	mkfifo /srv/end
	"$MESH_BUILD/bench/loadgen" --timeout 20000 new:2 keep:2:2 10.9.0.1:8080 </srv/end >/srv/load &
	load=$!
	exec 3>/srv/end
	sleep 2
	check "upgrade under load" dpkg -i "$MESH_BUILD"/meshd_*.deb
	check "the new daemon runs" active
	check "it is another process" replaced "$pid"
	check "the same tasks" until_true same "$(tasks)" "$tasks"
	check "the same socket" same "$(socket_file)" "$file"
	sleep 5
	exec 3>&-
	wait $load
	check "no request failed" none_failed

	pid=$(main_pid)
	kill -9 "$pid"
	check "a killed daemon comes back" until_true replaced "$pid"
	check "and answers" meshctl info
	systemctl daemon-reload
	check "limits stay" limited
	check "the same tasks" same "$(tasks)" "$tasks"

	mkdir /srv/rows
	check "a container that saves when it is stopped" meshctl run -d --stop-signal USR1 --stop-timeout 60 -v /srv/rows:/rows mesh-demo:1 \
		sh -c 'trap "sleep 1; echo saving; echo saved >/rows/state; exit" USR1; while :; do sleep 1 & wait; done'
	check "one that ignores its signal" meshctl run -d --stop-timeout 2 mesh-demo:1 sleep 9999
	check "another node" add_other
	check "it answers for the tasks here" until_true other_serves
	check "load for the reboot" begin_traffic
	echo "$ok passed, $bad failed"
	[ $bad = 0 ]
	echo $? >/mnt/rc
	sync
	now >/run/since
	systemctl reboot
	sleep 1000
fi

check "the daemon is up after a reboot" until_true active
check "no request failed in the shutdown" none_failed
check "the container has saved" grep -x saved /srv/rows/state
check "meshd took $(cat /srv/took) s, less than systemd's limit" test "$(cat /srv/took)" -lt 80
check "the other node is removed" until_true meshctl node rm --force other
check "two tasks run again" until_true running
check "the published port answers" until_true serves
check "remove" dpkg -r meshd
check "the tasks go on" serves
check "nothing listens for the API" test ! -e /run/mesh/mesh.sock
check "purge" dpkg -P meshd
check "nothing is left" nothing_left

# Over ssh to itself. apt shall not look for what few_packages has left out, nor read Debian's lists.
sed -i -E '/^(Pre-)?(Depends|Recommends):/d' /var/lib/dpkg/status
mount -t tmpfs lists /var/lib/apt/lists
mount -t tmpfs cache /var/cache/apt
mkdir -p /run/sshd /run/ssh
for key in host mine; do ssh-keygen -q -t ed25519 -N "" -f /run/ssh/$key; done
/usr/sbin/sshd -f /dev/null -o HostKey=/run/ssh/host -o AuthorizedKeysFile=/run/ssh/mine.pub -o StrictModes=no -o UsePAM=no -o PermitRootLogin=yes
export XDG_CONFIG_HOME=/run/config
mkdir -p /etc/mesh
printf 'state = /srv/mesh\n' >/etc/mesh/meshd.conf # as above
check "machine add" "$MESH_BUILD/meshctl" machine add --yes -i /run/ssh/mine -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null root@10.9.0.1
check "systemd runs it" active
check "it leads a cluster" same "$(meshctl node ls --format '{{.ManagerStatus}}')" Leader
check "machine rm" "$MESH_BUILD/meshctl" machine rm --yes --force --purge 10.9.0.1
check "nothing is left" nothing_left
echo "$ok passed, $bad failed"
[ $bad = 0 ]
