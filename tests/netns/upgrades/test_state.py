# SPDX-License-Identifier: GPL-2.0-or-later
"""What a release stored, later ones open. tests/state/ has the state of a swarm's only manager for each level (docs/internals/stored-state.md).

To add one, as root, with the programs of the release that first has the level:  MESH_BUILD=BUILD python3 tests/netns/upgrades/test_state.py LEVEL
"""
import glob
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../support"))
from meshlab import BUILD, IMAGE, MESHD, Lab, wait_for  # noqa: E402

STATE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../state")
FOLDER = "/var/tmp/mesh-kept-folder"  # It exists only while an archive is made.
UNWRITTEN = "/usr/share/common-licenses"
KEPT = {"networks": ("Name", "Id", "IPAM", "Labels", "Options", "ConfigFrom"), "services": ("ID", "Spec", "PreviousSpec"), "secrets": ("ID", "Spec"),
        "configs": ("ID", "Spec")}


def bindings(lab):
    return {v["Name"]: [{k: c[k] for k in ("NodeID", "State", "Services")} for c in v["Copies"]] for v in lab.get(1, "/_mesh/volumes")["Volumes"]}


def is_stamped(lab: Lab, volume: str) -> bool:
    """A stamp has the cluster's id."""
    with open(f"{lab.state(1)}/volumes/{volume}/meta", "rb") as f:
        return lab.get(1, "/swarm")["ID"].encode() in f.read()


def front_door(lab):
    """Certificates of names are left out, because the authority renews them."""
    return {"addresses": lab.meshctl(1, "address", "ls", "--format", "{{.Address}} {{.Mode}}").stdout,
            "routes": lab.meshctl(1, "route", "ls", "--format", "{{.URL}} {{.Service}}").stdout,
            "root": lab.meshctl(1, "certificate", "root", rc=None).stdout, "acme": lab.get(1, "/_mesh/certificates/acme")}


def releases(lab: Lab) -> dict[str, object]:
    """The state of a follower is left out, because it polls."""
    return {**{part: lab.raw(1, "GET", f"/_mesh/stacks/app/{part}")[1] for part in ("status", "plan?release=1", "source")},
            "follows": [{k: f[k] for k in ("Stack", "Repository", "Notify")} for f in lab.get(1, "/_mesh/follows")],
            "door": lab.meshctl(1, "route", "configure").stdout}


def pools(lab: Lab) -> list[dict[str, object]]:
    """The states of machines are left out, because these are gone."""
    return [{"Spec": p["Spec"], "Tag": p["Tag"], "Machines": [m["Instance"] for m in p["Machines"]]} for p in lab.get(1, "/_mesh/pools")]


def access(lab: Lab) -> str:
    return str(lab.meshctl(1, "user", "ls", "--format", "{{.Name}}: {{.Access}}").stdout)


def peers(lab: Lab) -> dict[str, object]:
    """Returns what the peers' files have."""
    vpn = lab.get(1, "/_mesh/vpn")
    return {**{k: vpn[k] for k in ("Enabled", "Port", "Endpoint", "PublicKey")},
            "Peers": [{k: p.get(k) for k in ("Name", "PublicKey", "Server", "ExpiresAt", "Networks")} for p in vpn["Peers"]]}


def kept(lab):
    """What must not change."""
    swarm = lab.get(1, "/swarm")
    out = {kind: [{k: o[k] for k in keys if k in o} for o in lab.get(1, "/" + kind) if o.get("Scope", "swarm") == "swarm"]
           for kind, keys in KEPT.items()}
    return {"swarm": {k: swarm[k] for k in ("ID", "JoinTokens", "Spec")}, "users": lab.meshctl(1, "user", "ls", "--format", "{{.Name}}", rc=None).stdout,
            "bans": lab.get(1, "/_mesh/bans"), "volumes": bindings(lab), "history": lab.get(1, "/_mesh/services/web/history"),
            "door": front_door(lab), "releases": releases(lab), "pools": pools(lab), **out}


def member_address(lab: Lab) -> str:
    """Returns the address that the next task of the stateful service gets."""
    lab.meshctl(1, "service", "scale", "-d", "member=1")
    attached = wait_for(lambda: [t for t in lab.tasks("member") if t.get("NetworksAttachments")], 30, "the member's task")
    return str(attached[0]["NetworksAttachments"][0]["Addresses"][0])


def kept_address(lab: Lab) -> str:
    """Returns the address that the member of a removed service gets when that is created again."""
    lab.meshctl(1, "service", "create", "-d", "--name", "second", "--no-resolve-image", "--network", "shop", "--label", "mesh.stateful=true",
                "--label", "mesh.slots.skip=1", IMAGE)
    attached = wait_for(lambda: [t for t in lab.tasks("second") if t.get("NetworksAttachments")], 30, "the member's task")
    lab.meshctl(1, "service", "rm", "second")  # A volume is bound to that name, and would count as in use.
    return str(attached[0]["NetworksAttachments"][0]["Addresses"][0])


def webhooks(lab: Lab) -> dict[str, object]:
    """The queue is left out, because its notices are given up after a day."""
    n = lab.get(1, "/_mesh/notify")
    return {"URL": n["URL"], "AliveURL": n["AliveURL"], "Taken": n["Status"]["Taken"]}


def identities(lab: Lab) -> dict[str, object]:
    """Returns the latest restore, and the path that a deploy from another checkout gets."""
    mount = {"Service": "in-folder", "Target": "/data", "Source": "/elsewhere" + FOLDER, "Relative": FOLDER}
    answer, = lab.raw(1, "POST", "/_mesh/folders", {"Mounts": [mount]})[1]["Mounts"]
    return {"Restore": lab.get(1, "/_mesh/backup/restore"), "Action": answer["Action"], "Path": answer["Path"]}


def mounts(lab: Lab) -> dict[str, object]:
    """Returns the slots of anonymous volumes, the paths that no task has written, and what a deploy with another volume gets."""
    volumes = lab.get(1, "/_mesh/volumes")["Volumes"]
    answer, = lab.raw(1, "POST", "/_mesh/folders", {"Others": [{"Service": "answered", "Target": "/data", "Source": "other"}]})[1]["Mounts"]
    return {"WrittenBy": [v["WrittenBy"] for v in volumes if "WrittenBy" in v], "Unsaved": [v["Path"] for v in volumes if v.get("Unsaved")],
            "Answer": {key: answer.get(key) for key in ("Action", "Path", "Refusal")}}


def same(want, have):
    """Fields may have come, none may be gone."""
    if isinstance(want, dict):
        return isinstance(have, dict) and all(k in have and same(v, have[k]) for k, v in want.items())
    if isinstance(want, list):
        return isinstance(have, list) and len(want) == len(have) and all(same(a, b) for a, b in zip(want, have))
    return want == have


def expected(archive: str) -> Any:
    """Returns what the API gave when the archive was made. Today it hides the content of a secret in a stack's file."""
    with open(archive.replace(".tar.xz", ".json")) as f:
        return json.loads(re.sub(r'(\\"content\\": \\")[^\\]*', r"\1(hidden)", f.read()))


def restart(lab: Lab, meshd: str = MESHD, archive: str = "") -> None:
    lab.verb("stop", 1)
    if archive:
        shutil.rmtree(lab.state(1))
        os.mkdir(lab.state(1), 0o700)
        lab.run(["tar", "-C", lab.state(1), "-xf", archive])
    lab.env["MESHD"] = meshd
    lab.verb("start", 1)
    wait_for(lambda: lab.raw(1, "GET", "/services")[0] == 200, 30, f"{meshd} to lead with {archive}")


def test_a_daemon_without_a_feature_keeps_what_that_has_stored(fresh_lab: Callable[..., Lab]) -> None:
    lab = fresh_lab(nodes=1, init=False, images=False)
    archive = f"{STATE}/level-13.tar.xz"
    for feature, route in ("follow", "follows"), ("pools", "pools"), ("door", "routes"):
        restart(lab, f"{BUILD}/without-{feature}/meshd", archive if feature == "follow" else "")
        assert [lab.raw(1, "GET", f"/_mesh/{r}")[0] for r in (route, "volumes", "why?name=web", "doctor?noconnect=1")] == [404, 200, 200, 200]
        lab.meshctl(1, "config", "create", feature, "-", stdin="it can be changed")
        lab.meshctl(1, "config", "rm", feature)

    restart(lab)
    assert same(expected(archive), kept(lab))


def test_a_state_of_each_level_opens(fresh_lab):
    lab = fresh_lab(nodes=1, init=False, images=False)
    archives = sorted(glob.glob(f"{STATE}/level-*.tar.xz"))
    assert archives
    for archive in archives:
        want = expected(archive)
        restart(lab, archive=archive)
        have = kept(lab)
        if "member" in want:
            have["member"] = member_address(lab)
        if "notify" in want:
            have["notify"] = webhooks(lab)
        if "identities" in want:
            have["identities"] = identities(lab)
        if "mounts" in want:
            have["mounts"] = mounts(lab)
        if "dns" in want:
            have["dns"] = lab.get(1, "/_mesh/dns")
        if "access" in want:
            have["access"] = access(lab)
        if "peers" in want:
            have["peers"] = peers(lab)
        if "kept address" in want:
            have["kept address"] = kept_address(lab)
        for kind, objects in want.items():
            assert same(objects, have[kind]), (archive, kind, objects, have[kind])
        lab.meshctl(1, "config", "create", "new", "-", stdin="it can be changed")
        if want.get("volumes"):
            wait_for(lambda: all(is_stamped(lab, name) for name in ("rows", "given-up")), 30, f"generations on the disk with {archive}")
            assert same(want["volumes"], bindings(lab))


def make(level):
    os.chdir("/")  # a release stores the folder of its deploy
    lab = Lab("st", nodes=1, init=False, images=False)

    def ctl(*args, **kw):
        return lab.meshctl(1, *args, **kw)
    try:
        ctl("swarm", "init", "--cert-expiry", "175200h", "--advertise-addr", lab.addr(1))
        ctl("network", "create", "-d", "overlay", "--subnet", "10.77.0.0/24", "--label", "kept=network", "shop")
        ctl("secret", "create", "--label", "kept=secret", "pw", "-", stdin="a secret")
        ctl("config", "create", "--label", "kept=config", "conf", "-", stdin="a config")
        ctl("service", "create", "-q", "-d", "--name", "web", "--replicas", "0", "--network", "name=shop,alias=shopweb", "--label", "kept=service",
            "-p", "8080:8000", "--secret", "pw", "--config", "source=conf,target=/etc/conf", "--env", "KEPT=1", "--limit-memory", "64M", "kept:1")
        ctl("service", "update", "-q", "-d", "--env-add", "KEPT=2", "web")
        if level >= 2:
            ctl("user", "add", "--read-only", "-o", os.path.join(lab.config, "anna"), "anna")
        if level >= 3:
            ctl("network", "create", "-d", "overlay", "--ipv6", "--subnet", "fd00:77::/64", "six")
            ctl("service", "create", "-q", "-d", "--name", "nightly", "--mode", "replicated-job", "--label", "mesh.cron=0 3 * * *", "kept:1")
            ctl("service", "create", "-q", "-d", "--name", "sleepy", "--replicas", "0", "--label", "mesh.autoscale=0-5", "-p", "8081:8000", "kept:1")
        if level >= 4:
            ctl("network", "create", "-d", "overlay", "--ipv4=false", "--ipv6", "only6")
        if level >= 5:
            ctl("ban", "203.0.113.9")
            ctl("ban", "--for", "175200h", "2001:db8:bad::/48")
            for name, address in ("one", "192.0.2.1"), ("other", "192.0.2.2"):
                ctl("service", "create", "-q", "-d", "--name", name, "--replicas", "0", "-p", f"{address}:8082:8000", "-p", "8000", "kept:1")
        if level >= 6:
            lab.load_images()
            for name in "rows", "given-up":
                lab.create("--name", name, "--mount", f"source={name},target=/data", "--label", "mesh.replace.after=never", IMAGE,
                           "sh", "-c", "echo kept >/data/file; exec echo-server")
                ctl("service", "scale", f"{name}=0")
                wait_for(lambda: not lab.tasks(name), 30, f"the task of {name} to be gone")
            ctl("volume", "forget", "given-up")
        if level >= 7:
            ctl("service", "update", "-q", "-d", "--device-add", "/dev/null:/dev/kept", "--log-driver", "gelf", "--log-opt", "gelf-address=udp://127.0.0.1:9", "web")
            lab.create("--name", "moved-on", "--network", "shop", IMAGE)
            ctl("service", "scale", "moved-on=0")  # the address of its task is stored
            wait_for(lambda: not lab.tasks("moved-on"), 30, "the task of moved-on to be gone")
        if level >= 8:
            ctl("address", "create", "--routed", "198.51.100.50")
            ctl("certificate", "configure", "--directory", "https://127.0.0.1:9/directory", "--email", "admin@example.com")
            ctl("service", "create", "-q", "-d", "--name", "named", "--replicas", "0", "--label", "mesh.http.host=shop.test", "--label", "mesh.http.path=/api",
                "--label", "mesh.http.issuer=cluster", "kept:1")
            wait_for(lambda: "valid" in ctl("certificate", "ls").stdout, 30, "a certificate")
        if level >= 9:
            ctl("volume", "create", "--label", "mesh.copies=2", "--label", "mesh.copies.every=1m", "twice")
            ctl("volume", "create", "lost")
            shutil.rmtree(f"{lab.state(1)}/volumes/lost")
        if level >= 10:
            ctl("network", "create", "--config-only", "-o", "parent=eth0", "--subnet", "192.168.77.0/24", "lan-config")
            ctl("network", "create", "-d", "macvlan", "--scope", "swarm", "--config-from", "lan-config", "configured")
            ctl("network", "create", "-d", "ipvlan", "-o", "parent=eth1", "--subnet", "192.168.78.0/24", "--ip-range", "192.168.78.64/27",
                "--aux-address", "printer=192.168.78.70", "lan")
            lab.create("--name", "billing", "--network", "shop", "--label", "mesh.egress=198.51.100.50", "--label", "mesh.near=node",
                       "--label", "mesh.bandwidth.out=100mbit", IMAGE)
            ctl("service", "scale", "billing=0")
            wait_for(lambda: not lab.tasks("billing"), 30, "the task of billing to be gone")
        if level >= 11:
            labels = {"mesh.http.host": "app.test", "mesh.http.issuer": "cluster", "mesh.http.auth.basic": "users", "mesh.http.ratelimit": "10/1s"}
            for user in "anna", "ben":
                ctl("stack", "deploy", "--detach=false", "--resolve-image", "never", "--commit", "abc123", "-c", "-", "app", stdin=json.dumps({
                    "services": {"web": {"image": "kept:1", "deploy": {"replicas": 0, "labels": labels}}},
                    "secrets": {"users": {"content": user + ":{SHA}GpHWL3ymc5liWkNopqtdSjuqYHM="}}}))
            ctl("stack", "follow", "-d", "--webhook-secret", "pw", "-c", "stack.yml", "git://127.0.0.1:9/app.git", "app")
            ctl("stack", "rollback", "app")
            ctl("stack", "notify", "http://127.0.0.1:9/hook", "app")
            ctl("route", "configure", "--trusted-proxies", "192.0.2.0/24", "--max-header-size", "64k")
            ctl("certificate", "configure", "--dns-provider", "cf", "--dns-domain", "example.com")
        if level >= 12:
            ctl("secret", "create", "provider", "-", stdin="TOKEN=made-up")
            ctl("machine", "pool", "create", "workers", "--driver", "lab", "--min", "1", "--max", "3", "--label", "kept=pool", "--credentials-secret", "provider")
            ctl("machine", "pool", "update", "--pause", "workers")
        if level >= 13:
            ctl("volume", "create", "--label", "mesh.copies=2", "--label", "mesh.copies.every=1m", "--label", "mesh.copies.failover=auto",
                "--label", "mesh.copies.max-age=10m", "recent")
            ctl("service", "create", "-d", "--name", "vault", "--replicas", "0", "--no-resolve-image", "--label", "mesh.http.host=vault.test",
                "--label", "mesh.http.issuer=cluster", "--label", "mesh.http.port=8200", "--label", "mesh.http.backend.tls=insecure", "kept:1")
        if level >= 14:
            ctl("service", "create", "-d", "--name", "nobody", "--restart-condition", "none", "--user", "absent", IMAGE)
            wait_for(lambda: "does not have the service's user" in ctl("why", "nobody", rc=None).stdout, 30, "the cause of its error")
            ctl("service", "create", "-d", "--name", "signal", "--replicas", "0", "--no-resolve-image", "--label", "mesh.balance=least-connections",
                "--label", "mesh.eject=false", "-p", "3868:3868/sctp", "kept:1")
        if level >= 15:
            ctl("swarm", "update", "--reboot-window", "sun 02:00-02:01")
            assert "no unit of systemd" in ctl("node", "reboot", "self", rc=1).stderr
        if level >= 16:
            ctl("secret", "create", "staff", "-", stdin=ctl("certificate", "root").stdout)
            ctl("service", "create", "-d", "--name", "office", "--replicas", "0", "--no-resolve-image", "--label", "mesh.http.host=office.test",
                "--label", "mesh.http.issuer=cluster", "--label", "mesh.http.auth.client=staff", "--label", "mesh.http.http2=false",
                "--label", "mesh.http.timeout=90s", "kept:1")
        if level >= 17:
            ctl("service", "create", "-d", "--name", "calls", "--replicas", "0", "--no-resolve-image", "--label", "mesh.http.internal=50051", "kept:1")
            ctl("stack", "follow", "-d", "--file-secret", ".env=pw", "app")
            ctl("service", "create", "-d", "--name", "choosy", "--replicas", "0", "--no-resolve-image", "--label", "mesh.http.port=80",
                "--label", "mesh.eject.errors=true", "kept:1")
            ctl("backup", "configure", "--repository", "/nonexistent", "--env-file", "-", "--keep", "30", "--zone", "Europe/Berlin",
                stdin="RESTIC_PASSWORD=made-up")
        more = {}
        if level >= 18:
            lab.create("--name", "member", "--network", "shop", "--label", "mesh.stateful=true", "--label", "mesh.ready=echo primary", IMAGE)
            more["member"] = member_address(lab)
            ctl("service", "scale", "member=0")
            wait_for(lambda: not lab.tasks("member"), 30, "the task of member to be gone")
            ctl("service", "create", "-d", "--name", "after-member", "--network", "shop", "--replicas", "0", IMAGE)  # a new address would follow its virtual IP
        if level >= 19:
            os.mkdir(FOLDER)
            lab.create("--name", "in-folder", "--mount", f"type=bind,source={FOLDER},target=/data", "--label", "mesh.backup./data=true",
                       "--label", "mesh.replace.after=never", IMAGE, "sh", "-c", "echo kept >/data/file; exec echo-server")
            wait_for(lambda: FOLDER in ctl("volume", "ls").stdout, 30, "the folder to be listed")
            ctl("service", "scale", "in-folder=0")
            wait_for(lambda: not lab.tasks("in-folder"), 30, "the task of in-folder to be gone")
        if level >= 20:
            ctl("service", "create", "-d", "--name", "limited", "--mode", "replicated-job", "--label", "mesh.cron=0 3 1 1 *", "--label", "mesh.job.timeout=2h", IMAGE)
            ctl("swarm", "update", "--notify", "http://127.0.0.1:9/hook", "--notify-alive", "http://127.0.0.1:9/ping")
            ctl("swarm", "notify", "--test", rc=1)
            more["notify"] = webhooks(lab)
        if level >= 21:
            ctl("service", "create", "-d", "--name", "paying", "--network", "shop", "--replicas", "0",
                "--label", "mesh.allow.to=web,dns:api.pay.example:443,dns:*.s3.example", IMAGE)
        if level >= 22:
            shutil.rmtree(FOLDER)  # The archive does not have it, and only its proof makes it missing.
            wait_for(lambda: all(c["State"] == "missing" for c in next(v for k, v in bindings(lab).items() if "folder" in k)), 30, "the folder to be missed")
            backup = "2027-01-01T03:00:00Z"
            waiting = {"Name": "rows", "From": "former", "FromHostname": "n9", "Backup": backup, "State": "waits", "Why": "it is a test"}
            assert lab.raw(1, "POST", "/_mesh/backup/restore", {"Backup": backup, "Volumes": [waiting]})[0] == 200
            more["identities"] = identities(lab)
        if level >= 23:
            lab.create("--name", "second", "--network", "shop", "--mount", "source=of-member,target=/data", "--label", "mesh.stateful=true",
                       "--label", "mesh.stateful.group=kept", "--label", "mesh.slots.skip=1", IMAGE, "sh", "-c", "echo kept >/data/file; exec echo-server")
            more["kept address"] = lab.tasks("second")[0]["NetworksAttachments"][0]["Addresses"][0]
            ctl("service", "rm", "second")
            wait_for(lambda: not [t for t in lab.tasks() if t.get("Slot") == 2], 30, "the task of second to be gone")
        if level >= 24:
            lab.create("--name", "answered", "--mount", "source=chosen,target=/data", "--mount", "target=/declared", IMAGE,
                       "sh", "-c", "echo kept | tee /data/file /declared/file; exec echo-server")
            lab.create("--name", "reader", "--mount", f"type=bind,source={UNWRITTEN},target=/texts", IMAGE)
            wait_for(lambda: ctl("volume", "ls").stdout.count("answered") == 2, 30, "both volumes to be listed")
            ctl("volume", "use", "answered:/data")
            ctl("service", "scale", "answered=0")
            ctl("service", "rm", "reader")
            wait_for(lambda: not lab.get(1, "/containers/json") and UNWRITTEN in ctl("volume", "ls").stdout, 30, "the tasks to be gone")
            more["mounts"] = mounts(lab)
        if level >= 25:
            ctl("dns", "add", "nas.corp.test", "192.0.2.7", "2001:db8::7")
            ctl("dns", "add", "front", "web.internal", "--network", "shop")
            ctl("dns", "forward", "corp.test", "127.0.0.1#9")
            ctl("service", "create", "-d", "--name", "found", "--network", "shop", "--replicas", "0", "--label", "mesh.srv=metrics:9100", IMAGE)
            more["dns"] = lab.get(1, "/_mesh/dns")
            ctl("vpn", "enable", "--endpoint", "vpn.corp.test")
            ctl("vpn", "add", "laptop", "--network", "shop", "--expires", "800000h")
            ctl("vpn", "add", "nas", "--network", "shop", "--server")
            more["peers"] = peers(lab)
            ctl("user", "add", "--stack", "app", "-o", os.path.join(lab.config, "ci"), "ci")
            more["access"] = access(lab)
        with open(f"{STATE}/level-{level}.json", "w") as f:
            json.dump({**kept(lab), **more}, f, indent=1, sort_keys=True)
            f.write("\n")
        lab.verb("stop", 1)
        subprocess.run(["tar", "--numeric-owner", "--exclude=./meshd.log", "--exclude=./lock", "--exclude=./images", "-C", lab.state(1), "-cJf",
                        f"{STATE}/level-{level}.tar.xz", "."], check=True)
    finally:
        lab.down()
        shutil.rmtree(FOLDER, ignore_errors=True)


if __name__ == "__main__":
    make(int(sys.argv[1]))
