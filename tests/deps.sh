#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Installs missing Debian packages; GCC 16 is not among them. docs/architecture.md says what the product needs them for.
#   tests/deps.sh [demo|long]      demo: without packages that only tests need; long: with those of the long tests
#   tests/deps.sh only PACKAGE...  these, for a target that needs more
set -eu
build="git make binutils clang-22 pkg-config bpftool libc6-dev linux-libc-dev
 libuv1-dev libnl-3-dev libnl-route-3-dev libmnl-dev libnftnl-dev libbpf-dev libelf-dev zlib1g-dev libzstd-dev
 libwolfssl-dev libgnutls28-dev nettle-dev libgmp-dev libcurl4-openssl-dev libmicrohttpd-dev libjansson-dev libyaml-dev libsmartcols-dev libpcre2-dev libseccomp-dev libpcap-dev
 node-xterm libjs-xterm libjs-codemirror"
run="crun iproute2 nftables wireguard-go util-linux mount xz-utils bzip2 golang-github-containers-common ca-certificates"
test="libcmocka-dev libldns-dev libclang-rt-22-dev lld-22 llvm-22 python3 python3-pytest python3-pytest-xdist python3-pytest-timeout python3-docker docker-compose
 docker-registry apache2-utils buildah netavark slirp4netns aardvark-dns ethtool openssh-server openssh-client clang-tidy-22 clang-format-22 shellcheck pyflakes3 lua-check
 debhelper lintian build-essential patchelf procps mypy libfaketime libarchive-tools zstd restic iptables ipset e2fsprogs xfsprogs btrfs-progs iperf3 tcpdump wrk wireguard-tools bind9-dnsutils qrencode
 chromium fonts-dejavu-core node-typescript eslint fail2ban uacme pebble openssl bird2 python3-msgpack python3-yaml python3-grpcio python3-hpack rclone fuse3 hcloud-cli rsync gunicorn"
# apt would remove another syslog daemon for it.
[ -e /usr/sbin/syslog-ng ] || [ -e /sbin/syslogd ] || test="$test rsyslog rsyslog-gnutls"
# shellcheck disable=SC1091 # the file of this machine
case $(. /etc/os-release 2>/dev/null && echo "${VERSION_CODENAME:-}") in
bookworm) test="$test prometheus" ;; # promtool has a package of its own only from Debian 13 on
trixie) test="$test acme.sh promtool" ;;
esac
demo="busybox-static haproxy jq curl skopeo umoci"
wanted="$build $run $demo"
[ "${1:-}" = demo ] || wanted="$wanted $test"
[ "${1:-}" != long ] || wanted="$wanted nginx postgresql redis-server nodejs python3-pip python3-psycopg2 python3-redis default-jdk-headless sudo dnsperf
 patroni python3-etcd etcd-server etcd-client rabbitmq-server python3-pika zookeeper caddy ngtcp2-client openvpn tshark"
[ "${1:-}" != long ] || command -v npm >/dev/null || wanted="$wanted npm" # NodeSource's nodejs has its own
[ "${1:-}" != only ] || { shift; wanted=$*; }
missing="" count=0
for p in $wanted; do
	dpkg-query -W -f='${Status}' "$p" 2>/dev/null | grep -q 'ok installed' || { missing="$missing $p"; count=$((count + 1)); }
done
[ -n "$missing" ] || exit 0
if ! command -v apt-get >/dev/null; then
	echo "This is not Debian, so nothing is installed. What is needed, by the names of Debian's packages:$missing"
	exit 0
fi
if [ "$(id -u)" != 0 ]; then
	echo "make deps: as root, or install by hand:$missing" >&2
	exit 1
fi
echo "installing $count Debian packages, which may take some minutes:$missing"
export DEBIAN_FRONTEND=noninteractive
work=$(mktemp -d)
# Prints the links by which servers start at boot, except systemd's own.
enabled() {
	for target in default multi-user sockets; do
		find "${SYSTEMD_UNITS:-/etc/systemd/system}/$target.target.wants" ! -name 'systemd-*' \( -name '*.service' -o -name '*.socket' \) 2>/dev/null || true
	done
}
# Debian enables each server that it installs, also one that comes as a dependency.
disable_new() {
	enabled | grep -vxFf "$work/enabled" | while IFS= read -r link; do
		unit=${link##*/}
		systemctl disable "$unit" >/dev/null 2>&1 || rm -f "$link"
		echo "  $unit will not start at boot; systemctl enable $unit changes that"
	done
}
enabled >"$work/enabled"
# No server may start during the installation.
policy=${POLICY_RC_D:-/usr/sbin/policy-rc.d}
own_policy=""
[ -e "$policy" ] || own_policy=$policy
trap 'disable_new; rm -rf "$work" ${own_policy:+"$own_policy"}' EXIT
trap 'exit 1' HUP INT TERM
if [ -n "$own_policy" ]; then
	printf '#!/bin/sh\nexit 101\n' >"$policy"
	chmod 755 "$policy"
fi
# Prints each step as it begins; errors are in $work/log.
steps() {
	last=""
	while IFS= read -r line; do
		case $line in
		"Need to get"*) step=$line ;;
		Unpacking*) step=unpacking ;;
		"Setting up"*) step="setting up" ;;
		*) continue ;;
		esac
		[ "$step" = "$last" ] || echo "  $step"
		last=$step
	done
}
install() {
	# shellcheck disable=SC2086
	{ apt-get install -y --no-install-recommends $missing 2>&1; echo $? >"$work/rc"; } | tee "$work/log" | steps
	[ "$(cat "$work/rc")" = 0 ]
}
install || {
	echo "  reading Debian's lists of packages, then again"
	apt-get update -q >/dev/null
	install
} || { grep '^E:' "$work/log" >&2; exit 1; }
