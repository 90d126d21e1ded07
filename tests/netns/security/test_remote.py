# SPDX-License-Identifier: GPL-2.0-or-later
"""The API from other machines: TLS with certificates of users, and ssh."""
import json
import os
import re
import socket
import subprocess
import time
from pathlib import Path
from typing import Any

import pytest

from captured import Capture, interfaces, packet_sockets
from dashboard_client import Served
from forwarded import Forwarder, listener, send_and_end
from machines import Network, Place
from meshlab import BUILD, IMAGE, MESHCTL, Lab, wait_for
from rawapi import written
from sshd import serve_ssh


@pytest.fixture(scope="module")
def far(machine):
    """Two managers and a worker that listen for users, a service "web", and a container "db" on n1."""
    lab = Lab("r", managers=2, plane="nft,n1=auto", env={"MESHD_API": "tcp://0.0.0.0:2376,http://127.0.0.1"})
    lab.create("--name", "web", "--constraint", "node.hostname==n3", IMAGE, "sh", "-c", "echo begun; exec sleep 1000")
    lab.cid = lab.docker(1, "run", "-d", "--name", "db", IMAGE, "sh", "-c", "echo begun; exec sleep 1000").stdout.strip()
    yield lab
    lab.down()


def user(lab, name, *args):
    """Makes a certificate; the environment that uses it on manager k."""
    out = lab.meshctl(1, "user", "add", *args, "-o", f"{lab.config}/{name}", name).stdout
    assert f"DOCKER_HOST=tcp://{lab.addr(1)}:2376 DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH={lab.config}/{name}" in out
    lab.said = out
    lab.get(2, "/swarm")  # n2 answers when it has applied what n1 has acknowledged
    return lambda k=1: dict(lab.env, DOCKER_HOST=f"tcp://{lab.addr(k)}:2376", DOCKER_TLS_VERIFY="1", DOCKER_CERT_PATH=f"{lab.config}/{name}")


@pytest.fixture(params=["docker", MESHCTL], ids=["docker", "meshctl"])
def run(far, request):
    """A client on the machine outside of the cluster: run(environment, *args)."""
    return lambda env, *args, **kw: far.client(request.param, *args, env=env, **kw)


def test_what_a_user_can_do(far, run):
    anna = user(far, "anna")
    for k in 1, 2:
        assert run(anna(k), "node", "ls", "-q").stdout.split() == far.docker(1, "node", "ls", "-q").stdout.split()
    dump = os.urandom(3 << 20)
    assert run(anna(), "exec", "-i", "db", "cat", stdin=dump, text=False).stdout == dump  # its end arrives, and so does the answer
    assert run(anna(), "exec", "db", "sh", "-c", "exit 7", rc=7)
    assert run(anna(), "logs", "db").stdout == "begun\n"


def test_a_daemon_of_another_root_is_refused(far, run):
    anna = user(far, "anna")()
    far.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=another",
             "-keyout", f"{far.config}/another.key", "-out", f"{far.config}/anna/ca.pem"])
    said = run(anna, "ps", rc=1).stderr
    assert "unknown authority" in said or "is not of the cluster whose ca.pem" in said


def test_nobody_else_gets_in(far, run):
    anna = user(far, "anna")()
    stranger = far.config + "/stranger"
    os.makedirs(stranger, exist_ok=True)
    subprocess.run(["cp", f"{far.config}/anna/ca.pem", stranger], check=True)
    no_cert = dict(anna, DOCKER_CERT_PATH=stranger)
    node = dict(anna, DOCKER_CERT_PATH=f"{far.config}/node")
    os.makedirs(f"{far.config}/node", exist_ok=True)
    identity = far.state(1) + "/identity"
    for here, there in ("root.crt", "ca.pem"), ("node.crt", "cert.pem"), ("node.key", "key.pem"):
        subprocess.run(["cp", f"{identity}/{here}", f"{far.config}/node/{there}"], check=True)
    plain = {k: v for k, v in anna.items() if k != "DOCKER_TLS_VERIFY"}
    worker = dict(anna, DOCKER_HOST=f"tcp://{far.addr(3)}:2376")
    for env in node, plain, worker:
        assert run(env, "ps", rc=1).stdout == ""
    said = far.client("curl", "-sS", "-m", "5", "--cacert", f"{stranger}/ca.pem", f"https://{far.addr(1)}:2376/_ping", rc=None)
    assert said.returncode and not said.stdout
    assert "it wants a certificate" in far.client(MESHCTL, "ps", env=no_cert, rc=1).stderr
    assert "If it wants TLS" in far.client(MESHCTL, "ps", env=plain, rc=1).stderr
    assert "only managers" in far.client(MESHCTL, "ps", env=worker, rc=1).stderr
    # A person is no node.
    said = far.client("openssl", "s_client", "-connect", f"{far.addr(1)}:2377", "-cert", f"{far.config}/anna/cert.pem", "-key",
                      f"{far.config}/anna/key.pem", stdin=b"", rc=None, text=False)
    assert wait_for(lambda: "carries no role of a node (OU 'mesh-person')" in far.log(1)), said


def test_removal_ends_everything_at_once(far, run):
    env = user(far, "bob")
    assert "earlier" not in far.said
    logs = [far.spawn(0, "docker", "service", "logs", "-f", "--raw", "web", env=env(k), stdout=-1, stderr=-1) for k in (1, 2)]
    for p in logs:
        assert p.stdout.readline() == "begun\n"
    assert re.search(r"^bob +full +.* ago +20\d\d-", far.meshctl(2, "user", "ls").stdout, re.M)
    assert far.meshctl(2, "user", "rm", "bob").stdout == "bob\n"
    for p in logs:
        p.communicate(timeout=60)
    assert run(env(1), "ps", rc=1).stdout == run(env(2), "ps", rc=1).stdout == ""
    assert "bob" not in far.meshctl(1, "user", "ls", "-q").stdout
    assert "no such user: bob" in far.meshctl(1, "user", "rm", "bob", rc=1).stderr


def test_a_new_certificate_ends_the_old_one(far, run):
    env = user(far, "carl")()
    assert "The earlier one has ended" in far.meshctl(1, "user", "add", "-o", f"{far.config}/carl2", "carl").stdout
    assert run(dict(env, DOCKER_CERT_PATH=f"{far.config}/carl2"), "ps", "-q").stdout
    assert run(env, "ps", rc=1).stdout == ""


def test_a_connection_ends_with_its_certificate(far):
    p = far.spawn(0, "docker", "logs", "-f", "db", env=user(far, "brief", "--expiry", "12s")(), stdout=-1, stderr=-1)
    assert p.stdout.readline() == "begun\n"
    p.communicate(timeout=60)


def test_a_new_root_ends_all_certificates(far):
    """The command names who needs a new one, and a new one works at once."""
    env = user(far, "anna")()
    logs = far.spawn(0, "docker", "logs", "-f", "db", env=env, stdout=-1, stderr=-1)
    assert logs.stdout.readline() == "begun\n"
    said = far.meshctl(2, "swarm", "ca", "--rotate", "-q").stderr
    assert re.search("need new certificates .*: .*anna", said), said
    logs.communicate(timeout=60)
    assert re.search("^anna .*of an old root", far.meshctl(1, "user", "ls").stdout, re.M)
    assert far.client("docker", "ps", env=env, rc=1).stdout == ""
    assert far.client("docker", "ps", "-q", env=user(far, "anna")()).stdout


def test_read_only(far, run):
    guest = user(far, "guest", "--read-only")()
    far.meshctl(1, "config", "create", "conf", "-", stdin="x")
    for can in (["ps", "-q"], ["node", "ls"], ["service", "ls"], ["logs", "db"], ["inspect", "db"], ["top", "db"], ["secret", "ls"], ["info"]):
        assert run(guest, *can).stdout
    for cannot in (["exec", "db", "id"], ["rm", "-f", "db"], ["cp", "db:/etc/passwd", "-"], ["config", "inspect", "conf"], ["run", IMAGE, "id"],
                   ["swarm", "join-token", "worker"], ["service", "create", IMAGE], ["top", "db", "e"]):
        p = run(guest, *cannot, rc=None)
        assert p.returncode and re.search("may only look|may not do that", p.stderr) and not p.stdout.strip("[]\n"), (cannot, p)
    far.meshctl(1, "config", "rm", "conf")


def curl(far, name: str, path: str, *args: str) -> str:
    """The body of the answer, and behind it the status."""
    d = f"{far.config}/{name}"
    return far.client("curl", "-s", "-m", "120", "-w", "%{http_code}", "--cacert", f"{d}/ca.pem", "--cert", f"{d}/cert.pem", "--key", f"{d}/key.pem",
                      *args, f"https://{far.addr(1)}:2376{path}", rc=None).stdout


def test_read_only_on_another_node(far):
    user(far, "guest", "--read-only")
    web = "/containers/" + far.docker(3, "ps", "-q").stdout.strip()
    for can in "/json", "/top", "/logs?stdout=1", "/stats?stream=0&one-shot=1", "/changes":
        assert curl(far, "guest", web + can).endswith("200"), can
    assert curl(far, "guest", web + "/archive?path=/etc/passwd", "-I").endswith("403")
    assert curl(far, "guest", web + "/archive%3Fpath=%252Fetc%252Fpasswd%26x=/json").endswith("404")
    assert '"Titles":["UID"' in curl(far, "guest", web + "/top?ps_args%00=e")


def test_read_only_sees_no_password(far):
    guest = user(far, "guest", "--read-only")()
    far.docker(1, "volume", "create", "-o", "type=cifs", "-o", "device=//127.0.0.1/x", "-o", "o=username=anna,password=hunter2", "share")
    far.docker(1, "create", "--name", "user", "--mount", 'dst=/t,volume-nocopy,volume-opt=device=/tmp,"volume-opt=o=bind,pass=hunter2"', IMAGE)
    for path in "/volumes", "/volumes/share", "/system/df", "/containers/user/json":
        said = curl(far, "guest", path)
        assert "=********" in said and "hunter2" not in said, path
    assert "username=anna" in far.client("docker", "volume", "inspect", "share", env=guest).stdout
    assert "hunter2" in far.docker(1, "volume", "inspect", "share").stdout
    far.docker(1, "rm", "-v", "user")
    far.docker(1, "volume", "rm", "share")


def test_a_large_body(far, tmp_path):
    user(far, "anna")
    web = "/containers/" + far.docker(3, "ps", "-q").stdout.strip()
    (tmp_path / "big").write_bytes(bytes(17 << 20))
    for path in "/services/create", web + "/exec":
        assert curl(far, "anna", path, "-H", "Content-Length: 5368709120", "-d", "{").endswith("413")
        assert curl(far, "anna", path, "-H", "Transfer-Encoding: chunked", "--data-binary", f"@{tmp_path}/big").endswith("413")
    subprocess.run(["tar", "-C", tmp_path, "-cf", tmp_path / "big.tar", "big"], check=True)
    assert curl(far, "anna", web + "/archive?path=/", "-X", "PUT", "--data-binary", f"@{tmp_path}/big.tar") == "200"


def test_a_context(far):
    user(far, "anna")
    d = f"{far.config}/anna"
    env = dict(far.env, DOCKER_CONFIG=f"{far.config}/contexts")
    far.run(["docker", "context", "create", "mesh", "--docker", f"host=tcp://{far.addr(1)}:2376,ca={d}/ca.pem,cert={d}/cert.pem,key={d}/key.pem"], env=env)
    far.run([MESHCTL, "context", "create", "copy"], env=dict(user(far, "berta")(), DOCKER_CONFIG=env["DOCKER_CONFIG"]))
    for client in "docker", MESHCTL:
        for name in "mesh", "copy":
            assert far.client(client, "--context", name, "ps", "-q", env=env).stdout.strip() == far.cid[:12]
    without_ca = f"host=tcp://{far.addr(1)}:2376,cert={d}/cert.pem,key={d}/key.pem"
    far.run([MESHCTL, "context", "update", "copy", "--docker", without_ca], env=env)
    assert "has the context a ca?" in far.client(MESHCTL, "-c", "copy", "ps", env=env, rc=1).stderr
    far.run([MESHCTL, "context", "update", "copy", "--docker", without_ca + ",skip-tls-verify=true"], env=env)
    assert far.client(MESHCTL, "-c", "copy", "ps", "-q", env=env).stdout.strip() == far.cid[:12]


def test_the_daemons_certificate_must_have_the_name(far):
    """Through a forwarder at an address that is not the daemon's."""
    env = user(far, "anna")()
    relay = ("import socket, sys, threading\n"
             "s = socket.create_server(('127.0.0.9', 2376)); print('up', flush=True)\n"
             "def copy(a, b):\n"
             "    while d := a.recv(9999): b.sendall(d)\n"
             "    b.shutdown(1)\n"
             "while True:\n"
             "    a, _ = s.accept(); b = socket.create_connection((sys.argv[1], 2376))\n"
             "    for x, y in (a, b), (b, a): threading.Thread(target=copy, args=(x, y), daemon=True).start()\n")
    p = far.spawn(0, "python3", "-c", relay, far.addr(1), stdout=-1)
    assert p.stdout.readline() == "up\n"
    env["DOCKER_HOST"] = "tcp://127.0.0.9:2376"
    assert "is not for 127.0.0.9" in far.client(MESHCTL, "ps", env=env, rc=1).stderr
    assert "127.0.0.9" in far.client("docker", "ps", env=env, rc=1).stderr


def test_tls_to_an_ipv6_address(fresh_lab):
    """The certificate has the address at which the daemon is reached. The second one only leads there."""
    lab = fresh_lab(nodes=1, images=False, plane="nft", env={"MESHD_API": "tcp://[::]:2376"})
    lab.meshctl(1, "user", "add", "-o", f"{lab.config}/anna", "anna")
    lab.node_exec(1, "ip", "route", "add", "local", "2001:db8::/64", "dev", "lo")
    lab.node_exec(1, "nft", "table ip6 t { chain o { type nat hook output priority -100; ip6 daddr 2001:db8::ac dnat to 2001:db8::ab; }; }")
    for address, status in ("2001:db8::ab", 0), ("2001:db8::ac", 1):
        p = lab.node_exec(1, "env", "DOCKER_TLS_VERIFY=1", f"DOCKER_CERT_PATH={lab.config}/anna", MESHCTL, "-H", f"tcp://[{address}]:2376", "node", "ls", rc=status)
        assert (f"is not for {address}" in p.stderr) == bool(status), p.stderr


def test_without_tls_on_loopback_only(far, run):
    assert far.node_exec(1, "docker", "-H", "tcp://127.0.0.1:2375", "ps", "-q").stdout.strip() == far.cid[:12]
    assert far.node_exec(1, "docker", "-H", "tcp://127.0.0.1:2375", "exec", "-i", "db", "cat", stdin="to the end").stdout == "to the end"
    run(dict(far.env, DOCKER_HOST=f"tcp://{far.addr(1)}:2375"), "ps", rc=1)
    for header in "Host: evil.example", "Origin: http://evil.example":
        said = far.node_exec(1, "curl", "-s", "-H", header, "http://127.0.0.1:2375/info").stdout
        assert "neither web pages nor requests to other names" in json.loads(said)["message"]
    p = subprocess.run([os.path.join(BUILD, "meshd"), "--api", "http://0.0.0.0:2375"], capture_output=True, text=True, timeout=60)
    assert p.returncode == 125 and "use tcp://0.0.0.0:2376 and give people certificates (meshctl user add)" in p.stderr


def test_the_slower_side_sets_the_pace(far):
    """Neither a client that does not read nor a process that does not makes the daemon keep what is on its way."""
    def rss():
        with open(f"/proc/{far.pid(1)}/status") as f:
            return int(re.search(r"VmRSS:\s+(\d+) kB", f.read())[1]) << 10
    env, size = user(far, "anna")(), 80 << 20
    dump = far.config + "/dump"
    with open(dump, "wb") as f:
        f.write(os.urandom(1 << 20) * (size >> 20))
    before = rss()
    down = subprocess.Popen([MESHCTL, "lab", "client", "--name", far.name, "--", "docker", "exec", "db", "dd", "if=/dev/zero", "bs=64k",
                             f"count={size >> 16}"], env=env, stdout=-1, stderr=-3)
    far.processes.append(down)
    with open(dump, "rb") as f:
        up = far.spawn(0, "docker", "exec", "-i", "db", "sh", "-c", "until test -e /go; do sleep 0.1; done; exec md5sum", env=env, stdin=f, stdout=-1)
    assert down.stdout.read(1) == b"\0"
    for p in down, up:
        written(p.pid)
    assert rss() < before + (16 << 20)
    far.docker(1, "exec", "db", "touch", "/go")
    assert up.communicate(timeout=60)[0].split()[0] == far.run(["md5sum", dump]).stdout.split()[0]
    assert len(down.stdout.read()) == size - 1


def test_strangers_keep_nobody_out(far):
    """More connections than may wait for their certificate to be checked."""
    p = far.spawn(0, "python3", "-c", f"import socket\nall = [socket.create_connection(('{far.addr(1)}', 2376)) for _ in range(400)]\n"
                  "print('up', flush=True); input()", stdin=-1, stdout=-1)
    assert p.stdout.readline() == "up\n"
    assert far.client("docker", "ps", "-q", env=user(far, "anna")()).stdout.strip() == far.cid[:12]


@pytest.fixture(scope="module")
def ssh(far):
    return serve_ssh(far)


def test_by_ssh(far, run, ssh):
    assert run(ssh, "ps", "-q").stdout.strip() == far.cid[:12]
    dump = os.urandom(3 << 20)
    assert run(ssh, "exec", "-i", "db", "cat", stdin=dump, text=False).stdout == dump
    assert run(ssh, "exec", "db", "sh", "-c", "exit 7", rc=7)
    assert run(ssh, "logs", "db").stdout == "begun\n"


@pytest.mark.parametrize("way", ["ssh", "tls"])
def test_port_forward_from_a_laptop(far: Any, ssh: dict[str, str], network: Network, way: str) -> None:
    """The task is on a worker. TLS goes to the manager that does not lead."""
    laptop = Place(network, "laptop", "/run/netns/" + far.client("ip", "netns", "identify").stdout.strip())
    task = Place(network, "web", f"/proc/{far.running('web')[0]['Status']['ContainerStatus']['PID']}/ns/net")
    forwarder = Forwarder(laptop, ssh if way == "ssh" else user(far, "anna")(2), "web", "5432")
    with listener(task, "127.0.0.1", 5432) as server:
        for first in 0, 1:
            with forwarder.ends(server) as ends:
                send_and_end(ends[first], ends[not first])
                send_and_end(ends[not first], ends[first])
    assert forwarder.stop() == ""


def test_port_forward_needs_the_rights_of_exec(far: Any) -> None:
    assert "may only look" in far.client(MESHCTL, "port-forward", "web", "5432", env=user(far, "guest", "--read-only")(), rc=1).stderr


@pytest.mark.parametrize("way", ["ssh", "tls"])
def test_capture_from_a_laptop(far: Any, ssh: dict[str, str], network: Network, tmp_path: Path, way: str) -> None:
    """The task is on a worker. TLS goes to the manager that does not lead. Ctrl-C reaches ssh too."""
    laptop = Place(network, "laptop", "/run/netns/" + far.client("ip", "netns", "identify").stdout.strip())
    task = Place(network, "web", f"/proc/{far.running('web')[0]['Status']['ContainerStatus']['PID']}/ns/net")
    env, file = ssh if way == "ssh" else user(far, "anna")(2), tmp_path / "file"
    capture = Capture(laptop, env, tmp_path, "-w", str(file), "web", "udp port 9").wait_says("capturing web.1.")
    with task.socket(kind=socket.SOCK_DGRAM) as s:
        for _ in range(20):
            s.sendto(bytes(50000), ("127.0.0.1", 9))
    wait_for(lambda: file.stat().st_size > 20 * 50000, 20, "more packets than the node has credit for")
    assert capture.stop().endswith("\n20 packets captured, 0 dropped\n")
    assert len(interfaces(file.read_bytes())[0].packets) == 20

    Capture(laptop, env, tmp_path, "-w", str(file), "web").wait_says("capturing web.1.").process.kill()
    wait_for(lambda: not packet_sockets(task), 10, "the socket to close")


def test_capture_needs_the_rights_of_exec(far: Any) -> None:
    assert "may only look" in far.client(MESHCTL, "capture", "web", env=user(far, "guest", "--read-only")(), rc=1).stderr


def test_a_context_by_ssh(far, ssh):
    env = {k: v for k, v in dict(ssh, DOCKER_CONFIG=f"{far.config}/contexts").items() if k != "DOCKER_HOST"}
    far.run(["docker", "context", "create", "far", "--docker", f"host=ssh://root@{far.addr(1)}"], env=env)
    for client in "docker", MESHCTL:
        assert far.client(client, "--context", "far", "ps", "-q", env=env).stdout.strip() == far.cid[:12]
    assert far.client(MESHCTL, "-c", "far", "run", "--rm", "-i", IMAGE, "sh", "-c", "cat; exit 3", stdin="in", env=env, rc=3).stdout == "in"


def test_ssh_without_meshctl_there(far, ssh):
    said = far.client(MESHCTL, "-H", f"ssh://root@{far.addr(1)}/run/none.sock", "ps", env=ssh, rc=1).stderr
    assert "Cannot connect to the mesh daemon at unix:///run/none.sock" in said and "No answer from the mesh daemon at ssh://" in said


@pytest.mark.parametrize("way", ["ssh", "tls", "context"])
def test_a_dashboard_reaches_the_cluster_as_meshctl_does(far, ssh, way):
    env, d = ssh if way == "ssh" else user(far, "anna")(), f"{far.config}/anna"
    if way == "context":
        env = dict(far.env, DOCKER_CONFIG=f"{far.config}/dashboard", DOCKER_CONTEXT="mesh")
        far.run([MESHCTL, "context", "create", "mesh", "--docker", f"host=tcp://{far.addr(1)}:2376,ca={d}/ca.pem,cert={d}/cert.pem,key={d}/key.pem"], env=env)
    served = Served(far, env, "--no-open")
    anna = served.visitor().enter()
    assert len(anna.get("/nodes")) == 3 and anna.run("service", "scale", "-d", "web=1")["Output"] == "web scaled to 1\n"
    idle = served.threads()
    logs, shell = anna.stream("/services/web/logs?follow=1&stdout=1"), anna.terminal("db", "sh")
    shell.send(b"echo $((6 * 7))x; exit\n")
    assert logs.until(b"begun") and b"42x" in shell.rest()
    logs.close()
    wait_for(lambda: served.threads() <= idle, 20, "the silent stream to end")
    served.process.terminate()
    assert served.process.wait() == 0


def test_a_dashboard_has_the_rights_of_its_user(far):
    guest = Served(far, user(far, "guest", "--read-only")(), "--no-open").visitor().enter()
    assert guest.ask("GET", "/session").json()["ReadOnly"] and guest.get("/services") and guest.ask("DELETE", "/api/services/web").status == 403


def test_a_dashboard_for_a_team(far):
    anna, guest = user(far, "anna")(2), user(far, "guest", "--read-only")()
    address = f"https://{far.client_addr}:8443"

    def link(env, *args, to=address, rc=0):
        p = far.client(MESHCTL, "dashboard", "--link", to, *args, env=env, rc=rc)
        return p.stderr if rc else p.stdout

    too_early, older = link(anna), time.monotonic() + 4
    wait_for(lambda: time.monotonic() > older, 10, "the link to be older than a late answer about its age")
    served = Served(far, far._env(1), "--listen", ":8443", "--name", far.client_addr, ca=f"{far.config}/anna/ca.pem")
    assert served.first == address
    hers = link(anna)
    full, limited = served.visitor(hers).enter(), served.visitor(link(guest)).enter()
    assert full.cookie.startswith("__Host-") and full.run("service", "scale", "-d", "web=1")["ExitCode"] == 0
    for visitor, who in (full, ("anna", False)), (limited, ("guest", True)), (served.visitor(link(anna, "--user", "guest")).enter(), ("guest", True)), \
            (served.visitor(link(far._env(1), "--read-only")).enter(), ("", True)):
        said = visitor.ask("GET", "/session").json()
        assert (said["User"], said["ReadOnly"]) == who
    assert limited.get("/nodes") and limited.ask("POST", "/run", {}).status == limited.ask("DELETE", "/api/services/web").status == 403
    assert full.ask("POST", "/run", {"Args": ["service", "update", "--with-registry-auth", "web"]}).status == 400
    assert full.ask("GET", "/", headers={"Host": "other.test:8443"}).status == 403

    assert "only get a link for itself" in link(guest, "--user", "anna", rc=1) and "no such user" in link(anna, "--user", "nobody", rc=1)
    assert far.raw(1, "POST", "/_mesh/dashboard/tickets", {"Dashboard": address}, {"X-Mesh-Read-Only": "anna"})[0] == 403
    assert curl(far, "guest", "/_mesh/dashboard/certificate", "-d", "{}").endswith("403")
    elsewhere = link(anna, to="https://other.test").replace("https://other.test", address)
    for bad, why in (hers, "has been used"), (too_early, "has expired"), (elsewhere, "made for https://other.test"), (hers.strip()[:-2], "not of this cluster"):
        answer = served.visitor(bad).knock()
        assert answer.status == 401 and why in answer.json()["message"], answer.body

    shell = full.terminal("db", "sh")
    shell.send(b"echo $((6 * 7))x\n")
    shell.until(b"42x")
    far.meshctl(2, "user", "rm", "anna")
    shell.rest()
    assert full.ask("GET", "/api/nodes").status == 401 and limited.get("/nodes")
    served.process.terminate()


def test_clients_that_vanish_leave_nothing(far):
    """A reader of logs that are silent hangs up, while an older client stays; half a handshake; junk."""
    def fds():
        """libuv keeps the inotify descriptor of the first reader."""
        return len(far.run(["find", f"/proc/{far.pid(1)}/fd", "-type", "l", "!", "-lname", "*inotify"], rc=None).stdout.split())

    older = socket.socket(socket.AF_UNIX)
    older.connect(far.sock(1))
    env, before = user(far, "anna")(), fds()
    for _ in range(5):
        p = far.spawn(0, "docker", "logs", "-f", "db", env=env, stdout=-1)
        assert p.stdout.readline() == "begun\n"
        p.kill()
        p.wait()
    far.client("python3", "-c", "import socket, sys\nfor junk in b'', b'GET / HTTP/1.1\\r\\n\\r\\n', b'\\x16\\x03\\x01\\x02\\x00\\x01', bytes(70000):\n"
               f"    s = socket.create_connection(('{far.addr(1)}', 2376)); s.sendall(junk); s.close()")
    wait_for(lambda: fds() <= before, 20, "the connections to be gone")
    older.close()
    assert far.docker(1, "ps", "-q").stdout.strip() == far.cid[:12]
