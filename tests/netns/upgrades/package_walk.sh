#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Install, use, upgrade under load, remove and purge the package, then the same with the archive on a machine without dpkg. Runs in
# tests/support/package.sh.
#   package_walk.sh NAME OLDER_DEB DEB ARCHIVE BUILD FIREWALLS    NAME: a free name for cgroups; FIREWALLS: packages of ufw and firewalld
set -eu
name=$1 older=$2 deb=$3 archive=$4 build=$5 firewalls=$6
image="$build/images/mesh-demo.tar"
fail() { tail -n 20 /srv/meshd.log; echo "FAILED: $*" >&2; exit 1; }
step() { echo "== $*  $(($(date +%s) - $(stat -c %Y /srv/begin))) s"; }
until_true() { i=0; until "$@" >/dev/null 2>&1; do i=$((i + 1)); [ $i -lt 200 ] || fail "$*"; sleep 0.1; done; }
seen() { [ "$(grep -c '^done' /srv/load)" = "$1" ]; }
serves() { curl -sf -m 2 http://10.9.0.1:8080/; }
start() { setsid "$@" 2>>/srv/meshd.log 3>&- & daemon=$!; until_true meshctl info; }
stop() { kill $daemon; wait $daemon || fail "meshd ended with $?"; }
nothing_left() {
	find /run/changes \( -path /run/changes/var/lib/dpkg -o -path /run/changes/var/cache \) -prune -o -name '*mesh*' ! -type c -print | grep . && # c: a removed file
		fail "files are left"
	[ "$(ls /srv)" = "begin
meshd.log" ] || fail "$(ls /srv)"
	[ "$(ls /run/netns)" = client ] || fail "a lab is left"
	! getent group mesh || fail "a group is left"
	! find /sys/fs/cgroup -name "*$name*" | grep . || fail "cgroups are left"
	! pgrep -a 'mesh|echo' || fail "processes are left"
	[ "$(ip -br link | sed 's/[@ ].*//' | xargs)" = "lo eth0" ] || fail "devices are left: $(ip -br link)"
	[ -z "$(nft list tables)" ] || fail "rules are left"
}

# A client on the other end of the machine's link
ip netns add client
ip link add eth0 type veth peer name eth0 netns client
ip -n client addr add 10.9.0.2/24 dev eth0
ip -n client link set eth0 up
ip addr add 10.9.0.1/24 dev eth0
ip link set eth0 up
ip route add default via 10.9.0.2
rm -f /var/lib/man-db/auto-update # it would only take time
mount -t tmpfs srv /srv # containers need a file system that overlayfs can write to
touch /srv/begin

step "install the release before"
dpkg -i "$older"
getent group mesh >/dev/null || fail "no group"
grep -q '^#log-level = info' /etc/mesh/meshd.conf || fail "no options in the configuration file"
printf 'name = %s\nstate = /srv/mesh\ndocker-socket = off\n' "$name" >>/etc/mesh/meshd.conf
man -w meshd meshctl meshctl-service >/dev/null
# shellcheck disable=SC2016 # for bash
bash -c '. /usr/share/bash-completion/completions/meshctl; COMP_WORDS=(meshctl serv); COMP_CWORD=1; _meshctl; [ "$COMPREPLY" = service ]' || fail "bash's completion"
runuser -u daemon meshctl lab demo 2>&1 | grep "needs root" || fail "the demo is not installed"
! command -v systemd-analyze || systemd-analyze verify /lib/systemd/system/meshd*

step "use"
start meshd
meshctl swarm init >/dev/null
meshctl load -q -i "$image"
meshctl service create -q -d --name web -p 8080:8000 mesh-demo:1
until_true serves
task=$(meshctl ps -q)

step "upgrade under load"
mkfifo /srv/end
ip netns exec client "$build/bench/loadgen" --timeout 20000 new:50 keep:50:10:600000 10.9.0.1:8080 </srv/end >/srv/load &
load=$!
exec 3>/srv/end
until_true grep "first answer" /srv/load
dpkg -i "$deb"
[ -e /lib/systemd/system/meshd.service ] || fail "the upgrade removed the unit"
stop
echo "more 50" >&3 # requests begin while no daemon runs
until_true seen 1
start meshd
until_true grep "taken over from before" /srv/meshd.log
[ "$(meshctl ps -q)" = "$task" ] || fail "the task was replaced"
[ "$(meshctl version --format '{{.Server.Version}}')" = "$(dpkg-query -W -f '${Version}' meshd)" ] || fail "another version runs"
echo "more 50" >&3
until_true seen 2
exec 3>&-
wait $load
tail -n 1 /srv/load | cut -c1-2000
tail -n 1 /srv/load | grep -q '"failures":\[\]' || fail "requests failed"
rm /srv/end /srv/load

step "firewalls"
# Only their files: what dpkg does besides takes longer.
for p in "$firewalls"/*.deb; do [ ! -e "$p" ] || dpkg -x "$p" /run/firewalls; done
for d in /run/firewalls/*; do [ ! -e "$d" ] || cp -a "$d/." "/${d##*/}/"; done
[ ! -e /usr/share/ufw/iptables ] || cp /usr/share/ufw/iptables/*.rules /usr/share/ufw/*.conf /etc/ufw/
if command -v ufw && command -v firewall-offline-cmd; then
	ufw app info mesh | grep 7946
	ufw --dry-run allow mesh | grep 'dports 4789,4790,4792,4793 -j ACCEPT'
	firewall-offline-cmd --add-service=mesh
	firewall-offline-cmd --info-service=mesh | grep "ports: 2377/tcp 4789/tcp 7946/tcp 4789/udp 4790/udp 4792/udp 4793/udp"
else
	echo "skipped: ufw and firewalld cannot be had here"
fi

step "remove"
meshctl lab up --name "$name" --nodes 1 --data-plane nft >/dev/null
stop
dpkg -r meshd
! command -v meshd || fail "the daemon is still there"
serves >/dev/null || fail "a removed package ended the tasks"
[ -e /etc/mesh/meshd.conf ] || fail "the configuration has gone"

step "purge, after apt has removed the libraries"
mkdir /run/libraries
libraries=$(dirname "$(realpath "$(ldconfig -p | awk '$1 == "libuv.so.1" { print $NF }')")")
mv "$libraries"/libuv.so* "$libraries"/libjansson.so* /run/libraries
dpkg -P meshd
mv /run/libraries/* "$libraries"
nothing_left

step "archive: install where there is no dpkg"
rm -rf /usr/bin/dpkg* /usr/bin/apt* /var/lib/dpkg
crun=$(command -v crun)
mv "$crun" /run/crun
mkdir /run/unpacked
tar -C /run/unpacked --strip-components 1 -xzf "$archive"
PREFIX=/run/stray ROOT=/run/stray /run/unpacked/install.sh | grep "missing, install these packages: crun" || fail "a missing package is not named"
mv /run/crun "$crun"
hash -r # meshctl is in another directory now
! ldd /usr/local/bin/meshd /usr/local/bin/meshctl /usr/local/libexec/mesh/mesh-registry 2>/dev/null | awk '$2 == "=>" && $3 !~ /lib.mesh|lib(c|m|resolv).so/' | grep . || fail "libraries of this machine"
printf 'name = %s\nstate = /srv/mesh\ndocker-socket = off\n' "$name" >>/etc/mesh/meshd.conf
start /usr/local/bin/meshd
meshctl load -q -i "$image"
meshctl run -d -p 8080:8000 mesh-demo:1
until_true serves
former=/usr/local/share/doc/meshd/former.md
touch $former
echo $former >>/usr/local/libexec/mesh/installed
/run/unpacked/install.sh >/dev/null
[ ! -e $former ] || fail "an upgrade keeps a page of the former release"
[ -e /usr/local/share/doc/meshd/README.md ] || fail "an upgrade removes the manual"
grep -q "$name" /etc/mesh/meshd.conf || fail "an upgrade replaced the configuration"
stop
meshctl lab up --name "$name" --nodes 1 --data-plane nft >/dev/null
step "archive: uninstall"
PREFIX=/run/stray sh /usr/local/libexec/mesh/install.sh --uninstall --purge
rm -r /run/unpacked
nothing_left
