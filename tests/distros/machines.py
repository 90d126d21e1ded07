# SPDX-License-Identifier: GPL-2.0-or-later
"""Minimal Debian machines in namespaces of their own. A Machine is a directory without an init. A Server has a disk, and boots with
systemd, udev, networkd, resolved, logind and sshd; it can reboot and lose its power.

    switch 10.0.0.254, with the mirror and DHCP ── bridge ─┬─ 10.0.0.1
                                                           └─ 10.0.0.2 ...

Processes, mounts and links end with this program, however it ends. The next run removes the directories and cgroups of a killed one.

    CACHE/baseN-*    what debootstrap made        CACHE/packages   downloads
    CACHE/work       roots of this run            CACHE/logs       what the commands and consoles printed
"""
import concurrent.futures
import contextlib
import ctypes
import fcntl
import os
import pty
import re
import select
import shutil
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import zlib
from collections.abc import Iterator
from pathlib import Path

import mirror

SOURCE = Path(__file__).resolve().parents[2]
RELEASES = {"12": "bookworm", "13": "trixie"}
SWITCH = "10.0.0.254"
CLONE_NEWNET = 0x40000000
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# Runs a program as process 1 of namespaces that end when this process does.
CONTAINED = ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--fork", "--kill-child"]
QUESTION = re.compile(rb"(\[Y/n\]|\[y/N\]|\(yes/no\S*\)\?) $")
PROGRESS_S = 30
PACKAGES = "systemd,systemd-sysv,systemd-resolved,udev,dbus,libpam-systemd,openssh-server,iproute2"
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2
# udev hears of all devices of the host, and must touch only the machine's links.
SERVER_FILES = {"systemd/network/eth0.network": "[Match]\nName=eth0\n[Network]\nDHCP=ipv4\n[DHCPv4]\nClientIdentifier=mac\n",
                **{f"systemd/system/systemd-udevd{unit}.d/site.conf": "[Unit]\nConditionPathIsReadWrite=\n"
                   for unit in (".service", "-kernel.socket", "-control.socket")}}
MASKED = ("systemd-udev-trigger.service", "getty.target", "console-getty.service", "apt-daily.timer", "apt-daily-upgrade.timer",
          "fstrim.timer", "e2scrub_all.timer", "e2scrub_reap.service")


class Failed(Exception):
    pass


def run(*argv: object) -> None:
    subprocess.run([str(a) for a in argv], check=True)


def mac(number: int) -> str:
    return f"02:00:00:00:00:{number:02}"


def hierarchies() -> dict[Path, str]:
    """The mounted cgroup hierarchies, each with its file system."""
    mounts = (line.split() for line in Path("/proc/self/mounts").read_text().splitlines())
    return {Path(m[1]): m[2] for m in mounts if m[2] in ("cgroup", "cgroup2") and m[1].startswith("/sys/fs/cgroup")}


def remove_cgroups(pattern: str) -> None:
    for top in (t for h in hierarchies() for t in h.glob(pattern)):
        for path, _, _ in os.walk(top, topdown=False):
            os.rmdir(path)


class Site:
    """The cache and the switch. One program at a time uses a cache."""

    def __init__(self, cache: Path) -> None:
        self.cache, self.work, self.logs = cache, cache / "work", cache / "logs"
        self.cgroup = f"distros-{zlib.crc32(bytes(cache)):08x}"
        self.machines: list[Machine] = []
        self.dhcp: subprocess.Popen[bytes] | None = None
        self.url = mirror.find_mirror()
        mirror.use_apt_proxy()
        # This thread is in the switch's network namespace, and so are the sockets and processes that it makes.
        self.switch = concurrent.futures.ThreadPoolExecutor(1)
        mirror.serve(self.switch.submit(self.make_switch).result(), self.url, mirror.find_mirror("SECURITY_MIRROR", "-security"), cache / "packages")

    def make_switch(self) -> socket.socket:
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "no network namespace can be made")
        run("sh", "-ec", f"ip link set lo up; ip link add br0 address 02:00:00:00:00:fe up type bridge; ip addr add {SWITCH}/24 dev br0")
        return socket.create_server((SWITCH, 80))

    def serve_dhcp(self) -> None:
        """Gives each machine the address that its MAC address ends with. The server ends with the switch's thread."""
        argv = ["setpriv", "--pdeathsig", "KILL", "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--no-ping", "--leasefile-ro",
                "--dhcp-authoritative", "--dhcp-range=10.0.0.0,static", *(f"--dhcp-host={mac(k)},10.0.0.{k}" for k in range(1, 10))]
        if not self.dhcp:
            with (self.logs / "dnsmasq.log").open("w") as log:
                self.dhcp = self.switch.submit(lambda: subprocess.Popen(argv, env={"PATH": PATH}, stdin=subprocess.DEVNULL, stdout=log, stderr=log)).result()

    def clear(self) -> None:
        while self.machines:
            self.machines[-1].stop()
        remove_cgroups(self.cgroup + "-*")
        run("rm", "-rf", "--one-file-system", self.work)

    def base(self, release: str) -> Path:
        """The smallest Debian that one can log in to."""
        base = self.cache / f"base{release}-{zlib.crc32(PACKAGES.encode()):08x}"
        new, log = self.work / "bootstrap", self.logs / f"debootstrap-{release}.log"
        if base.exists():
            return base
        print(f"  debootstrap of Debian {release}, once; see {log}", flush=True)
        self.work.mkdir(exist_ok=True)
        with log.open("w") as f:
            if subprocess.run([*CONTAINED, "--mount-proc", "debootstrap", "--variant=minbase", f"--include={PACKAGES}",
                               RELEASES[release], str(new), self.url], stdout=f, stderr=f).returncode:
                raise Failed(f"debootstrap of Debian {release} failed: see {log}")
        for downloaded in *new.glob("var/cache/apt/archives/*.deb"), *new.glob("var/lib/apt/lists/*_*"):
            downloaded.unlink()
        new.rename(base)
        return base

    def install(self, release: str, root: Path) -> None:
        """Makes root a fresh Debian that gets its packages from the switch."""
        base = self.base(release)
        self.work.mkdir(exist_ok=True)
        new = self.work / "new"
        run("cp", "-a", "--reflink=auto", base, new)
        dates = "".join(f'{name} "{value}";\n' for name in ("Acquire::Check-Date", "Acquire::Check-Valid-Until") if (value := mirror.apt_setting(name)))
        sources = f"deb http://{SWITCH}/debian {RELEASES[release]} main\ndeb http://{SWITCH}/security {RELEASES[release]}-security main\n"
        for path, text in {"apt/sources.list": sources,
                           "apt/apt.conf.d/50site": dates + 'Acquire::Languages "none";\n',
                           "dpkg/dpkg.cfg.d/site": "force-unsafe-io\n",
                           "resolv.conf": f"nameserver {SWITCH}\n"}.items():
            (new / "etc" / path).unlink(missing_ok=True)
            (new / "etc" / path).write_text(text)
        new.rename(root)

    def copy_source(self, to: Path) -> None:
        """Replaces all but build/ in a directory by the files of this source tree, as they are now."""
        to.mkdir(exist_ok=True)
        run("rm", "-rf", *(p for p in to.iterdir() if p.name != "build"))
        run("cp", "-RP", "--preserve=mode,timestamps", *(p for p in SOURCE.iterdir() if p.name != "build" and not self.cache.is_relative_to(p)), to)


@contextlib.contextmanager
def site(cache: str) -> Iterator[Site]:
    if os.geteuid() != 0:
        sys.exit("machines in namespaces need root")
    path = Path(cache).resolve()
    (path / "logs").mkdir(parents=True, exist_ok=True)
    for end in signal.SIGTERM, signal.SIGHUP:
        signal.signal(end, lambda number, _: sys.exit(128 + number))
    with (path / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"another run uses {path}: wait for it, or set ROOTS to another directory")
        s = Site(path)
        s.clear()
        try:
            yield s
        finally:
            s.clear()


class Machine:
    """A root that runs, with the address 10.0.0.number."""

    def __init__(self, site: Site, root: Path, name: str, number: int) -> None:
        self.site, self.root, self.name, self.number = site, root, name, number
        self.address, self.cgroup = f"10.0.0.{number}", f"{site.cgroup}-{name}"
        (root / "etc/hostname").write_text(name + "\n")
        (root / "etc/hosts").write_text(f"127.0.0.1 localhost\n::1 localhost\n127.0.1.1 {name}\n")
        (root / "etc/machine-id").write_text(os.urandom(16).hex() + "\n")
        self.start()

    def start(self) -> None:
        self.boot()
        run("nsenter", "-t", self.init, "--net", "sh", "-ec", f"ip addr add {self.address}/24 dev eth0; ip link set eth0 up; ip route add default via {SWITCH}")

    def boot(self, *more: str) -> None:
        """Runs boot.sh, and plugs the machine in."""
        self.process = subprocess.Popen([*CONTAINED, "--net", "--uts", "--ipc", str(Path(__file__).with_name("boot.sh")), str(self.root), self.name,
                                         self.cgroup, *more], env={"PATH": PATH}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, start_new_session=True)
        self.init = 0
        self.site.machines.append(self)
        if not self.process.stdout or self.process.stdout.readline() != b"booted\n":
            raise Failed(f"{self.name} does not start")
        self.init = int(Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text())
        self.site.switch.submit(run, "ip", "link", "add", f"to{self.init}", "master", "br0", "up", "type", "veth",
                                "peer", "eth0", "address", mac(self.number), "netns", self.init).result()

    def unplug(self) -> None:
        """The kernel may keep the namespace of a machine that has ended, and answer in its name."""
        self.site.switch.submit(lambda: subprocess.run(["ip", "link", "del", f"to{self.init}"], stderr=subprocess.DEVNULL)).result()

    def stop(self) -> None:
        """The end of process 1 ends all others."""
        ended = os.pidfd_open(self.init) if self.init and self.process.poll() is None else None
        self.unplug()
        self.process.kill()  # unshare passes it on to process 1
        self.process.wait()
        if ended is not None:
            select.select([ended], [], [])
            os.close(ended)
        self.site.machines.remove(self)

    def argv(self, command: str, env: dict[str, str]) -> list[str]:
        cgroups = [h / self.cgroup / ("shell" if kind == "cgroup2" else "") for h, kind in hierarchies().items()]
        join = "".join(f"mkdir -p {c}; echo 0 >{c}/cgroup.procs; " for c in cgroups)
        return ["sh", "-ec", join + 'exec "$@"', "sh", "nsenter", "-t", str(self.init), "--mount", "--pid", "--net", "--uts", "--ipc", "--cgroup",
                "env", "-i", f"PATH={PATH}", "HOME=/root", "LANG=C.UTF-8", "TERM=dumb", *(f"{k}={v}" for k, v in env.items()), "bash", "-ec", command]

    def ask(self, command: str) -> str:
        p = subprocess.run(self.argv(command, {}), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300)
        if p.returncode:
            raise Failed(f"{self.name}: `{command}` ended with {p.returncode}\n{p.stdout}")
        return p.stdout

    def wait_for(self, command: str) -> None:
        self.ask(f"for i in $(seq 600); do {{ {command}; }} >/dev/null 2>&1 && exit; sleep 0.2; done; {command}")

    def type(self, command: str, log: Path, env: dict[str, str], silence_s: int = 1800) -> None:
        """Runs a command in /src on a terminal, and answers its questions with yes. Now and then it shows the last line."""
        terminal, theirs = pty.openpty()
        p = subprocess.Popen(["setsid", "--ctty", "--wait", *self.argv(f"cd /src; {command}", env)], stdin=theirs, stdout=theirs, stderr=theirs)
        os.close(theirs)
        tail, heard, shown = b"", time.monotonic(), time.monotonic()
        with log.open("ab", buffering=0) as f, open(terminal, "r+b", buffering=0) as t:
            f.write(f"{self.name}# {command}\n".encode())
            while time.monotonic() < heard + silence_s:
                if select.select([t], [], [], 1)[0]:
                    try:
                        new = t.read(65536)
                    except OSError:  # all have closed the terminal
                        break
                    f.write(new)
                    tail, heard = (tail + new)[-8192:], time.monotonic()
                    if QUESTION.search(tail):
                        t.write(b"yes\n")
                elif p.poll() is not None:
                    break
                if time.monotonic() > shown + PROGRESS_S and tail.strip():
                    print("         ...", last_lines(tail, 1)[:140], flush=True)
                    shown = time.monotonic()
            else:
                raise Failed(f"it printed nothing for {silence_s} s; see {log}\n{last_lines(tail, 30)}")
            if p.wait():
                raise Failed(f"it ended with {p.returncode}; see {log}\n{last_lines(tail, 30)}")


class Server(Machine):
    """The files of root become its disk."""

    def start(self) -> None:
        self.disk = self.root.with_suffix(".img")
        if not self.disk.exists():
            self.make_disk()
        self.site.serve_dhcp()
        remove_cgroups(self.cgroup)
        console, self.console = pty.openpty()
        threading.Thread(target=record, args=(console, self.site.logs / f"{self.name}.console"), daemon=True).start()
        self.boot(str(self.disk), os.ttyname(self.console))
        self.wait_for("systemctl is-active multi-user.target && systemctl is-active ssh && ip route | grep default")

    def make_disk(self) -> None:
        etc = self.root / "etc"
        for path, text in SERVER_FILES.items():
            (etc / path).parent.mkdir(exist_ok=True)
            (etc / path).write_text(text)
        for rules in self.root.glob("lib/udev/rules.d/*"):
            if "net" not in rules.name and "systemd" not in rules.name:
                (etc / "udev/rules.d" / rules.name).symlink_to("/dev/null")
        run(*CONTAINED, f"--mount-proc={self.root}/proc", "chroot", self.root, "sh", "-ec",
            f"systemctl -q enable systemd-networkd systemd-resolved; systemctl -q mask {' '.join(MASKED)}; "
            "ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf")
        self.disk.touch()
        run("mkfs.ext4", "-q", "-d", self.root, self.disk, "20G")
        run("find", self.root, "-mindepth", "1", "-delete")

    def stop(self) -> None:
        super().stop()
        os.close(self.console)

    def shut_down(self, seconds: int) -> None:
        """Types `systemctl reboot`, and returns when the machine is off. start() completes the reboot."""
        subprocess.run(self.argv("systemctl reboot", {}), stdin=subprocess.DEVNULL, capture_output=True)  # the shutdown may end it
        try:
            self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            raise Failed(f"{self.name} is not off after {seconds} s; see {self.site.logs}/{self.name}.console") from None
        self.stop()

    def cut_power(self) -> None:
        """What is not on the disk yet is lost."""
        self.unplug()
        root = os.open(f"/proc/{self.init}/root", os.O_RDONLY)
        fcntl.ioctl(root, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        os.close(root)
        self.stop()


def record(terminal: int, log: Path) -> None:
    """Copies a terminal's output until all have closed it."""
    with log.open("ab", buffering=0) as f, open(terminal, "rb", buffering=0) as t, contextlib.suppress(OSError):
        shutil.copyfileobj(t, f)


def last_lines(output: bytes, n: int) -> str:
    text = re.sub(r"\x1b(\[[0-9;?]*[a-zA-Z]|[78])", "", output.decode(errors="replace"))
    return "\n".join([line for line in text.splitlines() if line.strip()][-n:])


def copy_out(files: list[Path], to: Path) -> None:
    to.mkdir(parents=True, exist_ok=True)
    for f in files:
        print(os.path.relpath(shutil.copy(f, to)))
