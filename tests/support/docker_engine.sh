#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Gives a machine of machine.sh Docker's engine, and starts it. It runs inside that machine.
#   docker_engine.sh DIRECTORY CGROUP    DIRECTORY has the unpacked packages
set -eu
[ -e /srv/host ] && [ -d /run/changes ] || exit 1
for program in "$1"/usr/bin/* "$1"/usr/sbin/*; do
	ln -sf "$program" /usr/local/bin/
done
rm -rf /etc/resolv.conf /etc/docker /root/.docker
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
mkdir /etc/docker
cat >/etc/docker/daemon.json <<JSON
{"data-root": "/srv/docker", "cgroup-parent": "/$2", "exec-opts": ["native.cgroupdriver=cgroupfs"], "labels": ["rack=$(hostname)"],
 "dns-search": ["corp.example"], "insecure-registries": ["10.0.0.254:5000"]}
JSON
sed -i 's/docker-socket = off..//' /usr/bin/systemctl # meshd's default is what meets Docker
cat >/usr/local/bin/systemctl <<'SYSTEMCTL'
#!/bin/sh
# Starts and stops dockerd as systemd would.
[ "$(hostname)" = m2 ] || export MESHD_DATA_PLANE=nft
case $* in *docker*) ;; *) exec /usr/bin/systemctl "$@" ;; esac
if [ "$1" != start ] && [ -e /run/docker.pid ]; then
	kill "$(cat /run/docker.pid)"
	while [ -e /run/docker.pid ]; do sleep 0.05; done
fi
[ "$1" != stop ] || exit 0
[ -e /run/docker.pid ] || setsid dockerd </dev/null >>/srv/docker.log 2>&1 &
timeout 60 sh -c 'until docker version >/dev/null 2>&1; do sleep 0.1; done'
SYSTEMCTL
chmod +x /usr/local/bin/systemctl
/usr/local/bin/systemctl start docker
