#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Inside a guest of bench/virtio.py, whose address ends with VM_HOST: sets the card up, and runs the commands that come to port 23.
set -e
modprobe -a virtio_net wireguard
ip link set eth0 address "02:00:00:00:00:$VM_HOST" up
ip addr add "192.0.2.$VM_HOST/24" dev eth0
ethtool -L eth0 combined 2
echo "nameserver 127.0.0.1" >/etc/resolv.conf
PATH=$MESH_BUILD:$PATH exec busybox nc -ll -p 23 -e /bin/sh
