#!/bin/sh
# SPDX-License-Identifier: GPL-2.0-or-later
# Boots Debian's stock kernel in qemu over this machine's own root (read-only, 9p, with a tmpfs on top) and runs a script.
#   tests/vm/boot.sh [-i] BUILD_DIR SCRIPT [SECONDS]    exit status: the script's; 77 when a program is missing
#   -i   one CPU whose clock counts its instructions, one per nanosecond: measures the exact cost of code
#   VM_CPUS=2    number of CPUs without -i
#   VM_SUITE=bullseye  the guest has the kernel and the nft of that release of Debian, from the mirror that apt uses
#   VM_DISK=FILE systemd is process 1, and the script one of its services. What the guest writes is on this ext4 disk, also for the
#                next guest; /srv is a part of it that is no overlay
#   VM_TAP=NAME  the guest has a virtio-net card with two queues, at this tap device in the network namespace VM_NETNS (a path)
# The guest gets all variables VM_*. Files in /mnt/keep are copied to BUILD_DIR; text for this machine goes to /mnt/log.
# The guest resembles most users' machines: kernel 6.1, pure cgroup v2, modules. It cannot change this machine.
set -eu
# An emulated "rep movsb" needs a step for each byte, so it is disabled in the kernel (112: rep_good). Programs then load in 2/3 of the time.
cpus="-accel tcg,thread=multi,tb-size=512 -smp ${VM_CPUS:-2} -cpu max,-erms,-fsrm" append="clearcpuid=112"
if [ "$1" = -i ]; then
	cpus="-accel tcg,thread=single,tb-size=512 -smp 1 -icount shift=0,sleep=off -cpu max" append=""
	# Its clock must not run ahead while it waits for another machine.
	[ ! "${VM_TAP:-}" ] || cpus="-accel tcg,thread=single,tb-size=512 -smp 1 -icount shift=0 -cpu max,-erms,-fsrm"
	shift
fi
here=$(cd "$(dirname "$0")" && pwd)
build=$(cd "$1" && pwd)
script=$(readlink -f "$2")
limit=${3:-600}
vm="$build/vm${VM_SUITE:+/$VM_SUITE}"

skip() { echo "skipped: $1"; exit 77; }
for p in qemu-system-x86_64 cpio depmod busybox; do
	command -v $p >/dev/null || skip "$p is missing (apt-get install qemu-system-x86 cpio kmod busybox-static)"
done
for own in /run /mnt ${VM_DISK:+/tmp /var/tmp /srv}; do
	case $build/ in "$own"/*) echo "the guest has its own $own, and cannot see $build: move the checkout"; exit 1 ;; esac
done
mkdir -p "$vm"
exec 9>"$vm/lock"
flock 9 # two guests may start at once
# Gives apt lists of its own, which have only that release.
if [ "${VM_SUITE:-}" ]; then
	mkdir -p "$vm/apt/lists/partial" "$vm/apt/cache/archives/partial"
	# shellcheck disable=SC2016 # for apt
	mirror=$(apt-get indextargets --no-release-info --format '$(RELEASE) $(REPO_URI)' | awk '$1 ~ /^[a-z]+$/ { print $2; exit }')
	echo "deb $mirror $VM_SUITE main" >"$vm/apt/sources.list"
	printf '%s "%s";\n' Dir::Etc::sourcelist "$vm/apt/sources.list" Dir::Etc::sourceparts - Dir::State::lists "$vm/apt/lists" \
		Dir::State::status /dev/null Dir::Cache "$vm/apt/cache" Acquire::Languages none >"$vm/apt/apt.conf"
	export APT_CONFIG="$vm/apt/apt.conf"
	[ -e "$vm/more.list" ] || apt-get update -qq >/dev/null 2>&1 || skip "the mirror has no $VM_SUITE"
fi
if [ ! -e "$vm/kernel/boot" ]; then
	name=$(apt-cache depends linux-image-amd64 2>/dev/null | sed -n 's/.*Depends: \(linux-image-[0-9].*\)/\1/p' | head -n 1)
	[ -n "$name" ] || skip "no kernel package is known (apt-get update)"
	echo "fetching $name"
	(cd "$vm" && apt-get download -q "$name" >/dev/null 2>&1) || skip "cannot fetch $name"
	rm -rf "$vm/kernel.tmp"
	dpkg -x "$vm"/linux-image-*.deb "$vm/kernel.tmp"
	rm -f "$vm"/linux-image-*.deb
	mv "$vm/kernel.tmp" "$vm/kernel"
fi
# Programs that only the guest runs. Installed on this machine, they would start a server.
unpack() { # FOLDER PACKAGE...
	to=$1; shift
	[ "$(cat "$to.list" 2>/dev/null)" != "$*" ] || return 0
	rm -rf "$to" "$to.list"
	mkdir -p "$to/usr"
	(cd "$to" && apt-get download -q "$@" >/dev/null 2>&1) || { echo "cannot fetch $*"; return 0; }
	for p in "$to"/*.deb; do dpkg -x "$p" "$to" && rm "$p"; done
	for d in "$to/sbin" "$to/lib"; do # these are links in the guest
		[ ! -e "$d" ] || { cp -a "$d" "$to/usr/" && rm -r "$d"; }
	done
	echo "$*" >"$to.list"
}
if [ "${VM_SUITE:-}" ]; then
	unpack "$vm/more" nftables libnftables1
else
	unpack "$vm/more" apparmor nfs-kernel-server nfs-common libnfsidmap1 rpcbind
	# Samba is too large to be copied into every guest: stock.sh mounts it.
	# shellcheck disable=SC2046 # names of packages
	unpack "$vm/samba" $(apt-get install -s --reinstall --no-install-recommends samba | awk '$1 == "Inst" { print $2 }')
fi
[ -e "$vm/kernel/lib" ] || ln -s usr/lib "$vm/kernel/lib" # Debian 13
version=$(ls "$vm/kernel/lib/modules")
[ -e "$vm/kernel/lib/modules/$version/modules.dep" ] || depmod -b "$vm/kernel" "$version"
# Unpacks a kernel in xz here, because the emulated CPU is slow. qemu boots the result only if it has an entry for PVH.
grep -qx CONFIG_PVH=y "$vm/kernel/boot/config-$version" || ln -sf "kernel/boot/vmlinuz-$version" "$vm/vmlinux"
[ -e "$vm/vmlinux" ] || python3 - "$vm/kernel/boot/vmlinuz-$version" "$vm/vmlinux" <<'PY'
import lzma, sys
data = open(sys.argv[1], "rb").read()
at = data.find(b"\xfd7zXZ\x00")
open(sys.argv[2], "wb").write(lzma.LZMADecompressor().decompress(data[at:]) if 0 < at < 65536 else data)
PY
modules() { # NAME...: copies those that are not built in, and prints their files
	for m; do
		file=$(find "$vm/kernel/lib/modules" -name "$m.ko*" | head -n 1)
		[ -z "$file" ] || { xz -dcf "$file" >"$vm/initrd/m/$m.ko" && printf ' %s.ko' "$m"; }
	done
}
if [ -z "$(find "$vm/initrd.gz" -newer "$here/boot.sh" 2>/dev/null)" ]; then
	rm -rf "$vm/initrd"
	mkdir -p "$vm/initrd/bin" "$vm/initrd/m" "$vm/initrd/proc" "$vm/initrd/sys" "$vm/initrd/dev"
	cp "$(command -v busybox)" "$vm/initrd/bin/busybox"
	order=$(modules netfs fscache 9pnet 9p virtio_ring virtio 9pnet_virtio virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci overlay)
	disk=$(modules crc16 mbcache jbd2 crc32c_generic ext4 virtio_blk)
	cat >"$vm/initrd/init" <<INIT
#!/bin/busybox sh
B=/bin/busybox
\$B mount -t proc p /proc; \$B mount -t devtmpfs d /dev
for m in$order; do \$B insmod /m/\$m; done
\$B mkdir -p /low /up /new
\$B mount -t 9p -o trans=virtio,version=9p2000.L,cache=loose,msize=512000,ro host /low
for a in \$(\$B cat /proc/cmdline); do case \$a in mesh.vm=*) vm=\${a#mesh.vm=} ;; mesh.disk) disk=1 ;; esac; done
if [ "\$disk" ]; then
	for m in$disk; do \$B insmod /m/\$m; done
	\$B mount -t ext4 /dev/vda /up
	# overlayfs: removed. Labs may run on this machine.
	[ -e /up/u ] || { \$B mkdir -p /up/u/var/lib; \$B mknod /up/u/var/lib/mesh c 0 0; }
else
	\$B mount -t tmpfs t /up
fi
\$B mkdir -p /up/u /up/w /up/srv
\$B mount -t overlay o -o lowerdir=/low,upperdir=/up/u,workdir=/up/w /new
for d in proc sys dev; do \$B mkdir -p /new/\$d; done
\$B mount -t proc p /new/proc; \$B mount -t sysfs s /new/sys; \$B mount -t devtmpfs d /new/dev
[ ! "\$disk" ] || \$B mount --bind /up/srv /new/srv
exec \$B switch_root /new /bin/sh "\$vm/guest.sh"
INIT
	chmod +x "$vm/initrd/init"
	(cd "$vm/initrd" && find . | cpio -o -H newc 2>/dev/null | gzip -1) >"$vm/initrd.gz"
fi
out=$(mktemp -d) qemu=""
mkdir -p "$out/keep/vm/all"
trap 'cp -r "$out/keep/." "$build/"; rm -rf "$out"' EXIT
trap 'kill $qemu 2>/dev/null; exit 143' INT TERM
cp "$script" "$out/script"
env | sed -n "s/^\(VM_[A-Z]*\)=\(.*\)/\1='\2'; export \1/p" >"$out/env"
cat >"$vm/guest.sh" <<GUEST
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
mount -t tmpfs t /run; mount -t tmpfs t /mnt
mount -t cgroup2 c /sys/fs/cgroup; mount -t bpf b /sys/fs/bpf; mount -t 9p -o trans=virtio,version=9p2000.L,cache=none out /mnt
mkdir -p /lib/modules/$version; mount --bind $vm/kernel/lib/modules/$version /lib/modules/$version
ln -sfn /proc/self/fd /dev/fd; ln -sf fd/0 /dev/stdin; ln -sf fd/1 /dev/stdout; ln -sf fd/2 /dev/stderr
ip link set lo up
if grep -q mesh.disk /proc/cmdline; then
	[ -e /srv/booted ] || rm -f /etc/systemd/system/*.wants/* # services of this machine
	touch /srv/booted /etc/.updated /var/.updated # else systemd brings caches up to date
	mount -t tmpfs t /tmp
	mount -t tmpfs t /var/tmp
	rm -f /.dockerenv # systemd would take the guest for a container
	mkdir -p /run/systemd/system/multi-user.target.wants
	ln -s /dev/null /run/systemd/system/getty.target
	printf '[Service]\nExecStart=/bin/sh $vm/run.sh\nKillMode=none\n' >/run/systemd/system/vm.service
	ln -s ../vm.service /run/systemd/system/multi-user.target.wants/
	exec /lib/systemd/systemd --unit=multi-user.target --show-status=1
fi
mount -t tmpfs t /var/lib
cp -a $vm/more/. /
for m in vxlan veth bridge cls_bpf sch_ingress nf_tables nft_masq nft_ct nft_nat nft_tproxy nft_chain_nat tcp_diag udp_diag inet_diag ip_vs ip_vs_rr ip_vs_mh xt_ipvs; do modprobe -q \$m; done
exec sh $vm/run.sh
GUEST
cat >"$vm/run.sh" <<GUEST
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root MESH_BUILD=$build
export GOGC=off GOMAXPROCS=1 # skopeo, umoci and the docker client: they run too briefly to need garbage collection
cd $(cd "$here/../.." && pwd)
. /mnt/env
sh /mnt/script >/mnt/log 2>&1
echo \$? >/mnt/rc
sync
printf '\\007' | dd of=/dev/port bs=1 seek=1281 count=1 2>/dev/null
GUEST
exec 9>&-
drive="" card="" enter=""
[ ! "${VM_TAP:-}" ] || { enter="nsenter --net=$VM_NETNS"
	card="-netdev tap,id=n,ifname=$VM_TAP,queues=2,script=no,downscript=no -device virtio-net-pci,netdev=n,mq=on,vectors=6,romfile="; }
[ ! "${VM_DISK:-}" ] || { drive="-drive file=$VM_DISK,format=raw,if=virtio,cache=unsafe" append="$append mesh.disk"; }
# shellcheck disable=SC2086
timeout -k 5 "$limit" $enter qemu-system-x86_64 -M q35,hpet=off $cpus $drive $card -m 3072 \
	-nodefaults -no-user-config -display none -no-reboot -kernel "$vm/vmlinux" -initrd "$vm/initrd.gz" \
	-append "console=ttyS0 quiet loglevel=4 panic=-1 softlockup_panic=1 watchdog_thresh=60 mitigations=off tsc=reliable no_timer_check norandmaps mesh.vm=$vm $append" \
	-serial "file:$out/serial" -device isa-debug-exit,iobase=0x501,iosize=1 \
	-virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap \
	-virtfs "local,path=$out,mount_tag=out,security_model=none" >"$out/qemu" 2>&1 &
qemu=$!
# Prints the guest's output as it comes.
: >>"$out/log"
tail -n +1 -f --pid=$qemu "$out/log" &
tail=$! ended=0
wait $qemu || ended=$?
wait $tail || true
if [ ! -e "$out/rc" ]; then
	case $ended in
	124 | 137) echo "the guest did not finish within $limit s" ;;
	*) echo "the guest ended before the script did" ;;
	esac
	tail -n 20 "$out/serial" "$out/qemu" 2>/dev/null
	exit 1
fi
exit "$(cat "$out/rc")"
