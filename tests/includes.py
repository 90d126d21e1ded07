#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks the include arrows: which folder may include which, and which folder owns each library. Also limits the length of test files.

  cli -> HTTP API     control -> dataplane -> bpf/abi.h     everyone -> base
  in control/:  model <- net <- manager <- doctor, why <- api <- features <- meshd

In cli/, only one file sleeps and only one starts programs. On a manager, only the gate stops tasks.
tests/calls.py checks the calls between all folders, by the built objects.
"""
import os
import re
import sys
from pathlib import Path

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
TEST_LINES = 900


def meshd(*folders: str) -> list[str]:
    """All that is below the daemon but the features, and these of its folders."""
    others = [f"control/{d}/" for d in os.listdir(os.path.join(ROOT, "control")) if d not in ("meshd", "features")]
    return ["base/", "dataplane/dp.h", "dataplane/state/state.h", "dataplane/state/listener.h", "dataplane/parts/firewall/tracer.h",
            "dataplane/report/asked.h", "dataplane/report/chain.h", "dataplane/report/refusals.h", "dataplane/report/unread.h", "dataplane/state/outcomes.h", *others, *(f"control/meshd/{f}" for f in folders)]


# Each folder of control/api may include those before it; "" is the router.
API = ["http/", "access/", "common/", "swarm/", "mesh/", "engine/", "images/", "system/", ""]
BELOW_API = ["base/", "control/effects/post.h", "control/rpc/ask.h", "control/model/", "control/manager/", "control/findings/", "control/process/", "control/blocking/", "control/loop/", "control/image/", "control/doctor/", "control/why/", "control/agent/", "dataplane/dp.h"]

# What each feature needs of the others. None includes the daemon, and nothing includes follow, pools or the door.
FEATURES: dict[str, list[str]] = {"addresses": [], "autoscale": [], "balance": [], "bench": [], "capture": [], "dns": [], "door": ["control/helpers/httpd/messages.h"], "images": [],
                                  "policy": [], "backups": [], "bandwidth": [], "follow": [], "near": [], "ready": [], "stateful": [], "notices": [], "timeout": [], "reboots": [], "releases": [], "runs": [], "splits": [], "usage": [], "vpn": ["control/features/policy/rules.h"], "volumes": ["control/helpers/shared/fence.h"],
                                  "pools": ["control/features/autoscale/autoscaler.h", "control/features/volumes/feature.h", "control/features/volumes/moves/loss.h"]}
BELOW_FEATURES = ["base/", "dataplane/dp.h", "dataplane/state/",
                  *(f"control/{d}/" for d in ("model", "net", "manager", "rpc", "loop", "blocking", "process", "distribution", "image", "agent",
                                             "effects", "findings", "doctor", "why", "api"))]
# What the static mesh-shim has.
SHIM_FOLDERS = ["control/helpers", "control/features/bench/helpers", "control/features/door/helpers", "control/features/volumes/helpers"]
SHIM = ["base/core/cause.h", "base/text/tar.h", "base/os/channel.h", "base/os/confine.h", "base/os/confined.h", "base/os/clock.h", "base/os/io.h", "base/os/sandbox_root.h", "base/os/syscalls.h", "base/spec/shipped.h", "base/text/utf8.h", "dataplane/state/proxy_fds.h", "dataplane/probe/probe.h",
        "dataplane/parts/dns/opener/main.h", "dataplane/parts/dns/resolver/main.h", "dataplane/parts/gateway/launch.h", "dataplane/parts/wireguard/launch.h",
        "control/features/door/haproxy/layout.h", *SHIM_FOLDERS]

# Only the programs include programs.
BPF_FOLDERS = ["balance", "maps", "observe", "outcomes", "outside", "overlay", "packet", "published", "tunnel"]
BPF_SUBJECTS = ["bpf/abi.h", *(f"bpf/{name}/" for name in BPF_FOLDERS)]
# The layers of the data plane below its drivers and parts. Each may include those before it.
LAYERS = ["state/", "probe/", "report/", "netlink/", "nftables/", "sockets/", "wire/", "plan/", "node/"]
PARTS = sorted(e.name for e in os.scandir(os.path.join(ROOT, "dataplane/parts")) if e.is_dir())
# A part shows the others only its part.h. These few also use tables that only one driver has, or a format of another part.
PART_HEADERS = ["dataplane/parts/part.h", *(f"dataplane/parts/{name}/part.h" for name in PARTS)]
PARTS_MORE = {"addresses": ["parts/nat/hello.h"], "egress": ["drivers/nft/rules.h"], "fastpath": ["drivers/nft/fast.h"],
              "firewall": ["parts/nat/hello.h"], "refusals": ["drivers/ebpf/refusals.h"], "grants": ["drivers/ebpf/grants.h"],
              "outcomes": ["drivers/ebpf/handshakes.h"], "segments": ["drivers/ebpf/tasks.h"], "shortcut": ["drivers/ebpf/shortcuts.h"],
              "gateway": ["parts/wireguard/control.h"], "uplinks": ["drivers/ebpf/chain.h"]}


def below(layer: str) -> list[str]:
    """That layer of the data plane, and those below it."""
    layers = [f"dataplane/{name}" for name in LAYERS[:LAYERS.index(layer) + 1]]
    return ["base/", "bpf/abi.h", "bpf/observe/refusals_abi.h", "bpf/outcomes/abi.h", "bpf/published/shared_abi.h", "dataplane/dp.h", *layers, *(["dataplane/drivers/driver.h"] if layer == "node/" else [])]


# Folder -> prefixes that its files may include. The longest matching folder counts.
MAY = {
    **{f"base/{name}": ["base/"] for name in ("core", "device", "go", "net", "os", "spec", "text")},
    "bpf": ["bpf/abi.h"],
    **{f"bpf/{name}": BPF_SUBJECTS for name in BPF_FOLDERS},
    "bpf/programs": ["bpf/"],
    "dataplane": below("report/"),
    **{f"dataplane/{layer}".rstrip("/"): below(layer) for layer in LAYERS},
    "dataplane/plan": [*below("plan/"), "dataplane/drivers/ebpf/ebpf.h"],  # the types of the tables' entries
    "dataplane/drivers": [*below("node/"), "dataplane/drivers/pins.h"],
    **{f"dataplane/drivers/{name}": [*below("node/"), f"dataplane/drivers/{name}/"] for name in ("ebpf", "nft")},
    "dataplane/parts": [*below("node/"), "dataplane/parts/part.h"],
    **{f"dataplane/parts/{name}": [*below("node/"), *PART_HEADERS, f"dataplane/parts/{name}/", *(f"dataplane/{h}" for h in PARTS_MORE.get(name, []))]
       for name in PARTS},
    "dataplane/thread": [*below("node/"), *PART_HEADERS, "dataplane/drivers/pins.h", "dataplane/thread/"],
    "control/model": ["base/", "control/model/", "dataplane/state/state.h", "dataplane/state/listener.h", "dataplane/state/port_fault.h",
                      "dataplane/state/policy.h", "dataplane/state/pairs.h"],
    "control/net": ["base/", "control/loop/", "control/model/", "control/net/"],
    "control/manager": ["base/", "control/model/", "control/net/", "control/blocking/", "control/manager/", "dataplane/state/state.h", "dataplane/state/inside.h",
                        "dataplane/state/listener.h"],
    "control/manager/admission": ["base/", "control/model/", "control/manager/", "control/distribution/ref.h"],
    "control/migrate": [*BELOW_FEATURES, "control/migrate/", "control/features/backups/", "control/features/volumes/",
                        "control/meshd/config/options.h", "control/meshd/node/state.h"],
    "control/migrate/texts": ["base/", "control/model/", "control/migrate/texts/"],
    "control/findings": ["base/", "control/findings/", "control/manager/feature/"],
    "control/effects": ["base/", "dataplane/dp.h", "control/manager/store/restoring.h",
                        *(f"control/{d}/" for d in ("model", "manager/feature", "rpc", "process", "findings", "effects"))],
    "control/features": ["control/manager/feature/"],
    **{f"control/features/{name}": [*BELOW_FEATURES, f"control/features/{name}/", *more] for name, more in FEATURES.items()},
    "control/rpc": ["base/", "control/loop/", "control/model/", "control/net/", "control/rpc/", "control/manager/store/store.h"],
    "control/rpc/streams": ["base/", "control/loop/", "control/model/", "control/rpc/", "control/api/common/ops.h"],
    "control/distribution": ["base/", "control/model/", "control/distribution/"],
    **{folder: SHIM for folder in SHIM_FOLDERS},
    **{f"control/helpers/{folder}": [*SHIM, "base/core/buf.h", "base/core/map.h", "base/core/mem.h"] for folder in ("shared", "shim")},
    "control/features/bench/helpers": [*SHIM, "base/core/mem.h"],
    "control/helpers/httpd": [*SHIM, "base/core/buf.h", "base/core/mem.h"],
    "control/features/door/helpers/webhooks": [*SHIM, "base/core/mem.h", "base/net/http.h", "control/model/stacks/follow.h"],
    "control/helpers/registry": ["base/", "control/distribution/", "control/helpers/registry/", "control/helpers/shared/jail.h"],
    "control/blocking": ["base/", "control/blocking/"],
    "control/loop": ["base/", "control/loop/"],
    "control/process": ["base/", "control/loop/", "control/process/"],
    "control/image": ["base/", "control/model/", "control/distribution/", "control/helpers/", "control/process/", "control/blocking/", "control/image/"],
    "control/doctor": ["base/", "control/model/", "control/manager/", "control/findings/", "control/doctor/", "dataplane/dp.h", "dataplane/state/substitutes.h"],
    "control/why": ["base/", "control/model/", "control/manager/", "control/findings/", "control/doctor/checked.h", "control/doctor/pairs.h", "dataplane/state/substitutes.h", "control/why/", "dataplane/state/listener.h", "dataplane/state/egress.h", "dataplane/state/outcomes.h"],
    "control/agent": ["base/", "control/loop/", "control/model/", "control/helpers/", "control/process/", "control/blocking/", "control/image/", "control/agent/", "control/migrate/texts/", "dataplane/dp.h", "dataplane/state/outcomes.h"],
    **{f"control/api/{folder}".rstrip("/"): [*BELOW_API, *(f"control/api/{f}" for f in API[:i + 1])] for i, folder in enumerate(API)},
    "control/meshd/config": meshd("config/"),
    "control/meshd/node": meshd("config/", "node/"),
    "control/meshd/manager": meshd("config/", "node/", "manager/"),
    "control/meshd/worker": meshd("config/", "node/", "manager/", "worker/"),
    "control/meshd/cluster": meshd("config/", "node/", "manager/", "worker/", "cluster/"),
    "control/meshd": meshd(""),
    "cli": ["base/", "cli/"],
}
# A library's headers may only be included by its owners.
OWNER = {
    r"uv\.h": r"control/(.*_uv\.[ch]|meshd/|api/|agent/|image/|net/|features/\w+/(node|transfer)/|rpc/|effects/|manager/raft/raft_node\.h)",
    r"netlink/.*": r"dataplane/netlink/",
    r"libmnl/.*|libnftnl/.*": r"dataplane/(netlink|nftables|drivers/nft)/",
    r"nftables/.*": r"(?!)",  # nobody: docs/decisions/dependencies.md
    r"bpf/(libbpf|bpf|btf)\.h": r"dataplane/drivers/ebpf/",
    r"wolfssl/.*": r"control/net/|control/features/door/x509/|control/agent/logs/connection\.c|cli/core/tls\.c",
    r"gnutls/.*": r"control/net/aes_gcm\.c",
    r"nettle/.*": r"base/(core/sha256|net/websocket|net/wireguard_key|text/base64)\.c|control/net/ecdsa\.c|dataplane/parts/wireguard/uapi\.c|control/(features/\w+/)?helpers/",
    r"z(lib|std)\.h": r"control/(image|helpers|features/volumes/helpers|distribution)/|control/agent/logs/message\.c",
    r"seccomp\.h": r"base/os/confine\.c",
    r"pcre2\.h": r"base/spec/routes/budget\.c",
    r"pcap/.*": r"cli/capture/filter\.c",
    r"curl/.*": r"control/helpers/registry/",
    r"microhttpd\.h": r"control/api/|cli/dashboard/server\.c",
    r"jansson\.h": r"control/(api|agent|image|distribution|doctor)/|control/model/(json\.[ch]|gojson_read\.c|tmpl\.c|log/source\.c)|cli/|base/spec/|base/go",
    r"yaml\.h": r"cli/|base/spec/stack_text\.c|control/agent/device/document\.c",
    r"libsmartcols.*": r"cli/",
}
# Pure folders must not include headers for I/O, time or randomness.
PURE = ["base/core/schema", "control/model/objects/", "control/manager/store/", "control/manager/admission/", "control/manager/allocator/", "control/manager/scheduler/",
        "control/manager/orchestrator/", "control/manager/swarm/", "control/manager/dispatcher/", "control/manager/exposure/", "control/manager/feature/", "control/features/", "control/why/", "control/findings/", "control/manager/raft/raft.", "dataplane/state/", "dataplane/parts/shortcut/offers"]
EFFECTS = r".*_uv\.[ch]|control/features/\w+/(node|transfer|helpers|haproxy|meter|x509)/.*"  # the exceptions in them
# A part asks the driver what it can do (dataplane/drivers/driver.h), and never which one it is.
WHICH_DRIVER = r"\bdriver_(ebpf|nft)\b|(streq|strcmp)\(.*driver->name|(!|\bif \(|&& |\|\| )[\w>-]*\bebpf(?![\w,>-])|\bebpf (\?|&&|\|\||[!=]= NULL)"
IMPURE = r"uv\.h|sys/socket\.h|time\.h|sys/random\.h|jansson\.h|unistd\.h|sys/epoll\.h"
# In cli/, only the file that owns a mechanism makes these calls.
CLI_MECHANISMS = {
    "cli/core/poller": r"(u|nano|clock_nano|thrd_)?sleep\(|pause\(|p?poll\(\s*(NULL|[^,;]+,\s*0)\s*,|p?select\(\s*0\s*,|SYS_\w*sleep",
    "cli/core/program": r"(v?fork|_Fork|forkpty|(sys_)?clone|daemon|posix_spawnp?|popen|system|f?exec[lv]p?e?|execveat|spawn_(start|run|call))\("
                        r"|SYS_(v?fork|clone|exec)",
}
GATE = "control/manager/orchestrator/gate/stop.c"
STARTS = r"([^?]*\? MD_TASK_RUNNING : )?MD_TASK_(RUNNING|READY)"
# These make a new task, and put back the state of one that is being placed.
NO_STOPS = {("control/manager/orchestrator/tasks/tasks.c", "desired"), ("control/manager/orchestrator/placement/place.c", "desired")}
NOT_CODE = re.compile(r"""/\*.*?\*/|//[^\n]*|"(\\.|[^"\\])*"|'(\\.|[^'\\])*'""", re.S)


def second_mechanisms(path: str, source: str) -> list[str]:
    """The places where a file of cli/ sleeps or starts a program by itself."""
    code = NOT_CODE.sub(lambda m: "\n" * m[0].count("\n"), source)
    found = []
    for owner, calls in CLI_MECHANISMS.items():
        if path == f"{owner}.c":
            continue
        for call in re.finditer(rf"(?<![\w.>])({calls})", code):
            line = code.count("\n", 0, call.start()) + 1
            found.append(f"{path}:{line}: use {owner}.h instead of {call[0].partition('(')[0]}")
    return found


def stops_beside_the_gate(path: str, source: str) -> list[str]:
    """The places where a manager's code may give a task a desired state after RUNNING."""
    if path == GATE or not path.startswith("control/") or path.startswith("control/agent/"):
        return []
    code = NOT_CODE.sub(lambda m: "\n" * m[0].count("\n"), source)
    found = [m for m in re.finditer(r"->desired_state\s*(=(?!=)|[-+|]=|\+\+)([^;]*)", code)
             if not re.fullmatch(STARTS, m[2].strip()) and (path, m[2].strip()) not in NO_STOPS]
    return [f"{path}:{code.count(chr(10), 0, m.start()) + 1}: only {GATE} stops tasks" for m in found]


def with_one_user(includers: dict[str, set[str]]) -> list[str]:
    """The headers of base/ that only one other top folder includes. They belong to that folder."""
    tops = {header: {path.split("/")[0] for path in paths if path[:-2] != header[:-2]} for header, paths in includers.items() if header.startswith("base/")}
    return [f"{header}: only {min(users)}/ uses it, so it belongs there" for header, users in sorted(tops.items()) if len(users) == 1 and "base" not in users]


def too_long() -> list[str]:
    """The test files that have to be split by subject."""
    files = [path for top in ("tests", "bench") for path in Path(ROOT, top).rglob("*") if path.suffix in (".c", ".h", ".py")]
    lines = {path.relative_to(ROOT): path.read_bytes().count(b"\n") for path in sorted(files)}
    return [f"{path}: {n} lines; a test file has fewer than {TEST_LINES}, so split it by subject" for path, n in lines.items() if n >= TEST_LINES]


def main():
    bad = []
    includers = {}
    for top in ("base", "bpf", "dataplane", "control", "cli"):
        for d, _, files in os.walk(os.path.join(ROOT, top)):
            for f in files:
                if not f.endswith((".c", ".h")):
                    continue
                path = os.path.relpath(os.path.join(d, f), ROOT)
                folder = max((k for k in MAY if path.startswith(k + "/")), key=len, default=None)
                if not folder:
                    bad.append(f"{path}: its folder has no row in MAY")
                    continue
                if top == "cli":
                    bad += second_mechanisms(path, Path(d, f).read_text())
                bad += stops_beside_the_gate(path, Path(d, f).read_text())
                for n, line in enumerate(open(os.path.join(d, f)), 1):
                    if path.startswith(("dataplane/parts/", "dataplane/node/")) and re.search(WHICH_DRIVER, line):
                        bad.append(f"{path}:{n}: this tests which driver runs; ask struct driver what it can do")
                    m = re.match(r'\s*#\s*include\s+(["<])([^">]+)[">]', line)
                    if not m:
                        continue
                    quoted, inc = m.group(1) == '"', m.group(2)
                    if quoted and not inc.endswith(".skel.h"):
                        includers.setdefault(inc, set()).add(path)
                        if "/" not in inc:
                            bad.append(f'{path}:{n}: "{inc}": includes name the full path from the top')
                        elif not any(inc.startswith(p) for p in MAY[folder]):
                            bad.append(f'{path}:{n}: {folder} may not include "{inc}"')
                    if not quoted and top != "bpf":
                        for lib, owner in OWNER.items():
                            if re.fullmatch(lib, inc) and not re.match(owner, path):
                                bad.append(f"{path}:{n}: <{inc}> belongs to {owner}")
                    if any(path.startswith(p) for p in PURE) and not re.fullmatch(EFFECTS, path) and \
                            not quoted and re.fullmatch(IMPURE, inc):
                        bad.append(f"{path}:{n}: a pure file includes <{inc}>")
    bad += with_one_user(includers) + too_long()
    print("\n".join(bad) if bad else "include arrows: ok")
    sys.exit(1 if bad else 0)


if __name__ == "__main__":
    main()
