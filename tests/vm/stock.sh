#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Runs in the guest, a stock kernel with pure cgroup v2: all BPF programs (packet tables, hand-over, random packets compared with the
# model, two nodes), a cluster of three with each driver, volumes on file servers, and the netns ring.
#   VM_PARTS   some of: tables handover path auto nft volumes netns; old, in a guest with Debian 11's kernel and nft
#   VM_TESTS   of netns: an argument of pytest's -k, or a file (test_mesh.py); "all": the whole ring except tests that check.sh has
#              recorded as passed, and the slow modes of path, too
set -u
ok=0 bad=0 skipped=0
ALL=$([ "${VM_TESTS:-}" = all ] && echo yes)
M="$MESH_BUILD/meshctl"
now() { cut -d. -f1 /proc/uptime; }
skip() { skipped=$((skipped + 1)); echo "skipped $1: $2"; }
check() { # NAME COMMAND...
	name=$1 since=$(now); shift
	if out=$("$@" 2>&1); then ok=$((ok + 1)) said=ok; else bad=$((bad + 1)) said="not ok"; fi
	echo "$said $name  $(($(now) - since)) s"
	[ "$said" = ok ] || echo "$out" | tail -n 15
}
table() { # NAME COMMAND...: runs a test program and counts its tests
	name=$1 since=$(now); shift
	out=$(CMOCKA_MESSAGE_OUTPUT=TAP "$@" 2>&1); rc=$?
	good=$(echo "$out" | grep -v SKIP | grep -c '^ok [0-9]'); none=$(echo "$out" | grep -c '^ok [0-9].*SKIP')
	wrong=$(echo "$out" | grep -c '^not ok [0-9]')
	[ "$wrong" -gt 0 ] || [ $rc = 0 ] || wrong=1
	ok=$((ok + good)) bad=$((bad + wrong)) skipped=$((skipped + none))
	echo "$([ "$wrong" = 0 ] && echo ok || echo not ok) $name: $good passed, $wrong failed, $none skipped  $(($(now) - since)) s"
	[ "$wrong" = 0 ] || echo "$out" | tail -n 30
}
until_true() { i=0; until "$@" >/dev/null 2>&1; do i=$((i + 1)); [ $i -lt 240 ] || return 1; sleep 0.5; done; }
on() { n=$1; shift; "$M" -H "unix:///run/mesh/vm/$n.sock" "$@"; }
address() { "$M" lab ls --name vm --format json | jq -r "select(.name==\"$1\") | .address"; }
client() { "$M" lab client --name vm -- curl -sf -m 20 "$@"; }
serving() { [ "$("$M" service ls --format '{{.Replicas}}' | sort -u)" = 3/3 ]; }
# shellcheck disable=SC2015 # the output is shown when either fails
says() { out=$(client "$1" 2>&1) && echo "$out" | grep -q "$2" || { echo "$out"; return 1; }; }
driver_said() { out=$(on n1 node inspect --pretty self); echo "$out" | grep '^Data Plane:' | grep -q "$1" || { echo "$out"; return 1; }; }
logged_once() { [ "$(grep -c 'data plane is up' /var/lib/mesh/vm/n1/meshd.log)" = 1 ]; }
nothing_refused() { ! grep 'network is degraded' /var/lib/mesh/vm/n*/meshd.log; }
confined() {
	out=$("$M" run --rm mesh-demo:1 cat /proc/self/attr/current)
	[ "$out" = "docker-default (enforce)" ] || { echo "$out"; return 1; }
}
samba() {
	mkdir -p /etc/samba /var/lib/samba/private /var/cache/samba /var/log/samba /run/samba
	printf '[global]\nload printers = no\nhost msdfs = no\n[backup]\npath = /srv/files\nread only = no\n' >/etc/samba/smb.conf
	printf 's3 cret\ns3 cret\n' |
		unshare -m sh -c "mount -t overlay -o lowerdir=$MESH_BUILD/vm/samba/usr:/usr samba /usr && smbpasswd -s -a root && smbd"
}
# The guest itself is the file server nas.test, on a link of its own to n1. It serves /srv/files by NFS and by SMB.
file_servers() (
	set -e
	ip link add nas type veth peer name nas netns mesh-vm-n1
	ip addr add 10.250.0.1/24 dev nas
	ip link set nas up
	ip -n mesh-vm-n1 addr add 10.250.0.2/24 dev nas
	ip -n mesh-vm-n1 link set nas up
	echo "10.250.0.1 nas.test $(hostname)" >>/etc/hosts
	mkdir -p /srv/files /var/lib/nfs /run/rpcbind
	mount -t tmpfs files /srv/files
	echo served >/srv/files/file
	touch /var/lib/nfs/etab /var/lib/nfs/rmtab
	echo '/srv/files *(rw,fsid=0,no_subtree_check,no_root_squash,insecure)' >/etc/exports
	id _rpc || useradd -r _rpc
	modprobe -a nfsd nfsv3 nfsv4 cifs gcm ccm cmac ctr nls_utf8 # loading them may take longer than a mount is given
	mount -t nfsd nfsd /proc/fs/nfsd
	for t in lease grace; do echo 10 >"/proc/fs/nfsd/nfsv4${t}time"; done
	{ rpcbind && exportfs -ra && rpc.nfsd 1 && rpc.mountd && samba; } >/run/servers.log 2>&1 || { cat /run/servers.log; exit 1; }
	until_true sh -c 'ss -ltn | grep :445'
)
remote_volume() { # NAME TYPE DEVICE OPTIONS WORD: a container reads and writes there, and its mount has the word
	on n1 volume create --driver local --opt "type=$2" --opt "device=$3" --opt "o=$4" "$1" &&
		on n1 run --rm -v "$1:/data" mesh-demo:1 sh -c "cp /data/file /data/$1 && grep ' /data .*$5' /proc/mounts" &&
		on n1 volume rm "$1" && [ "$(cat "/srv/files/$1")" = served ]
}
nfs_service() {
	on n1 service create -d --name nfs --replicas 2 \
		--mount 'type=volume,source=nfsvolume,target=/app,volume-driver=local,volume-opt=type=nfs,volume-opt=device=:/,"volume-opt=o=addr=nas.test,rw,nfsvers=4,async"' \
		--hostname 'task{{.Task.Slot}}' mesh-demo:1 sh -c 'cd /app && hostname | xargs touch && exec echo-server' &&
		until_true ls /srv/files/task1 /srv/files/task2
}
wrong_password() {
	said=$(remote_volume locked cifs //nas.test/backup username=root,password=guessed cifs 2>&1)
	echo "$said"
	echo "$said" | grep -v guessed | grep -qi 'volume locked: cannot mount //nas.test/backup.*denied'
}
no_error_of_driver() { out=$("$M" doctor); echo "$out"; echo "$out" | grep -q ' driver ' && ! echo "$out" | grep -q '^ERROR *driver'; }
# nft sorts the elements of a map only if it has several.
lists_rules() {
	for _ in 1 2 3 4 5 6 7 8 9 10 11 12; do client "http://$(address n1):8080/" >/dev/null || return; done
	nft -v | grep 'v0\.9' && "$M" lab exec --name vm n1 -- nft list ruleset >/run/rules 2>/run/said && ! grep . /run/said &&
		[ "$(grep -c ' expires ' /run/rules)" -ge 2 ]
}
nothing_left() { ! find /sys/fs/cgroup -name 'mesh*' | grep . && ! ip netns list | grep . && ! mount | grep /run/mesh; }

cluster() { # DRIVER|old WHAT-IT-SAYS
	check "$1: lab up" "$M" lab up --name vm --nodes 3 --data-plane "$(echo "$1" | sed s/old/auto/)"
	export MESH_HOST=unix:///run/mesh/vm/n1.sock
	for n in n1 n2 n3; do check "$1: load on $n" on $n load -q -i "$MESH_BUILD/images/mesh-demo.tar"; done
	check "$1: the node says which driver it runs, and how" until_true driver_said "$2" # once its programs are loaded
	check "$1: and logs it once" logged_once
	if [ "$1" != auto ]; then
		:
	elif command -v apparmor_parser >/dev/null; then
		check "$1: containers have AppArmor's profile" confined
	else
		skip "$1: AppArmor" "probed for apparmor_parser: its package could not be fetched"
	fi
	check "$1: network" "$M" network create -d overlay shop
	check "$1: back" "$M" service create -d -q --name back --network shop --replicas 3 --limit-memory 64M --limit-cpu 0.5 mesh-demo:1
	check "$1: front" "$M" service create -d -q --name front --network shop --replicas 3 -p 8080:8000 -e BACK=back:8000 mesh-demo:1
	check "$1: all tasks run" until_true serving
	for n in n1 n2 n3; do
		a=$(address $n)
		check "$1: published port on $n" until_true client "http://$a:8080/"
		check "$1: client address on $n" says "http://$a:8080/" 'client=172.31.[0-9]*.10:'
		check "$1: service to service through $n" says "http://$a:8080/back" 'back=.host='
	done
	check "$1: from the node itself, 127.0.0.1" "$M" lab exec --name vm n2 -- curl -sf -m 20 http://127.0.0.1:8080/
	if [ "$1" = old ]; then
		check "$1: doctor only warns of the driver" no_error_of_driver
		check "$1: the nft of that system lists the rules" lists_rules
	fi
	check "$1: memory limit in cgroup v2" sh -c "cat /sys/fs/cgroup/mesh-vm-n*/*/memory.max | grep -qx 67108864"
	check "$1: cpu limit in cgroup v2" sh -c "cat /sys/fs/cgroup/mesh-vm-n*/*/cpu.max | grep -q '^50000 100000'"
	check "$1: exec" "$M" exec "$("$M" ps -q | head -n 1)" true
	check "$1: a task dies" "$M" rm -f "$("$M" ps -q | head -n 1)"
	check "$1: it is replaced" until_true serving
	check "$1: the kernel has refused nothing" nothing_refused
	check "$1: lab down" "$M" lab down --name vm
	check "$1: nothing is left" nothing_left
	unset MESH_HOST
}

# The options are those of Docker's manual, and the forms of fstab.
volumes() {
	for p in rpcbind rpc.nfsd "$MESH_BUILD/vm/samba/usr/sbin/smbd"; do
		command -v "$p" >/dev/null || { skip volumes "probed for $p: its package could not be fetched"; return; }
	done
	check "volumes: lab up" "$M" lab up --name vm --nodes 1
	check "volumes: load" on n1 load -q -i "$MESH_BUILD/images/mesh-demo.tar"
	check "volumes: servers" file_servers
	check "volumes: NFSv3" remote_volume three nfs :/srv/files addr=nas.test vers=3
	check "volumes: NFSv4" remote_volume four nfs :/ addr=nas.test,rw,nfsvers=4,async vers=4
	check "volumes: NFS, name in the device" remote_volume named nfs4 nas.test:/ rw vers=4
	check "volumes: NFS, address in the device" remote_volume numbered nfs 10.250.0.1:/srv/files nolock vers=3
	check "volumes: CIFS" remote_volume smb cifs //nas.test/backup 'addr=nas.test,username=root,password=s3 cret,file_mode=0777,dir_mode=0777' cifs
	check "volumes: CIFS, name in the device" remote_volume share cifs //nas.test/backup 'username=root,password=s3 cret' cifs
	check "volumes: CIFS, a wrong password" wrong_password
	check "volumes: NFS for two tasks of a service" nfs_service
	check "volumes: lab down" "$M" lab down --name vm
	check "volumes: the server keeps its files" test -e /srv/files/file
	check "volumes: nothing is left" nothing_left
}

# Runs tests with tests/run.py and adds its counts to ours.
ring() { # WORD of tests, or FILE
	since=$(now)
	[ ! "$ALL" ] || export MESH_TEST_DONE="$MESH_BUILD/vm/all/netns.record" MESH_TEST_RECORD=/mnt/keep/vm/all/netns.new
	MESH_TEST_SLOW=6 PYTEST_ADDOPTS=-vv python3 tests/run.py --build "$MESH_BUILD" -k "$1" netns 2>&1 | tee /run/netns.log
	# shellcheck disable=SC2046 # three numbers
	set -- $(sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed, \([0-9]*\) skipped$/\1 \2 \3/p' /run/netns.log) 0 1 0
	ok=$((ok + $1)) bad=$((bad + $2)) skipped=$((skipped + $3))
	echo "netns ring: $1 passed, $2 failed, $3 skipped  $(($(now) - since)) s"
}
# Tests that need most of the kernel: published ports, service addresses, ping, names, drains, fragments, mixed drivers, kinds of links,
# encryption and the renewal of its keys, a node with wireguard-go beside one with the kernel's WireGuard, and a peer of the VPN.
NETNS='mixed and (scale_in or in_flight or keep_their_task or ingress or directions or isolated or vip_udp or fragments
 or crosses or unreachable) or test_exec_and_client or test_doctor_names or test_encryption or test_encrypted_network or test_requests_are_encrypted
 or test_wireguard_go_is or test_a_public_link or test_only_programs_send or test_changes_of_the_setting
 or test_a_peer_reaches_its_network and ebpf
 or test_topology and (wireguard or vlan or bond) or test_ipvlan or takes_the_shortcut or test_sctp_reaches or test_fast_path'
# shellcheck disable=SC2086,SC2116 # one line
NETNS=$(echo $NETNS)

modprobe -qa tun wireguard 8021q bonding loop sctp
mountpoint -q /sys/kernel/security || mount -t securityfs s /sys/kernel/security
echo "kernel $(uname -r), cgroup v2 with $(cat /sys/fs/cgroup/cgroup.controllers)"
for part in ${VM_PARTS:-tables handover path auto nft volumes netns}; do
	case $part in
	tables)
		table "packet tables" "$MESH_BUILD/tests/bpf/test_programs"
		table "random packets against the model" env MESH_SEEDS="${VM_SEEDS:-3}" "$MESH_BUILD/tests/bpf/test_differential"
		;;
	handover) table "maps of another layout are taken over" "$MESH_BUILD/tests/bpf/test_handover" ;;
	path) # one mode a word, see tests/bpf/test_path.c
		skip "real path, tcx" "this kernel has none: it would be clsact once more"
		for mode in 1 2 3 6 7 ${ALL:+4 5}; do table "real path, mode $mode" "$MESH_BUILD/tests/bpf/test_path" "$mode"; done
		[ "$ALL" ] || skip "real path, modes 4 and 5" "without offloads, minutes each here (VM_TESTS=all)"
		;;
	auto) cluster auto 'ebpf: .*clsact' ;;
	nft) cluster nft 'nft: as configured' ;;
	old) cluster old 'nft: no eBPF' ;;
	volumes) volumes ;;
	netns)
		if [ "$ALL" ]; then ring ''; else ring "${VM_TESTS:-$NETNS}"; fi
		[ "${VM_TESTS:-}" ] || skip "the rest of the netns ring" "VM_TESTS=all runs it, or a file or word of its tests"
		;;
	*) check "$part is the name of a part" false ;;
	esac
done
echo "$ok passed, $bad failed, $skipped skipped"
[ $bad = 0 ]
