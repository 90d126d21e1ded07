# SPDX-License-Identifier: GPL-2.0-or-later
"""A daemon for tests of clients alone. It answers from a table of objects and records the requests."""
import base64
import contextlib
import copy
import http.server
import io
import json
import os
import re
import socketserver
import subprocess
import tarfile
import threading
import time
import urllib.parse
from typing import Any, Callable, Iterator, NamedTuple

Object = dict[str, Any]
Query = dict[str, list[str]]


class Request(NamedTuple):
    method: str
    path: str
    query: Query
    body: Any
    credentials: Any


T = "2026-11-20T12:00:00.123456789Z"
# Clients print the age of this time. In the middle of "3 months" two of them print the same, on whichever day they run.
OLD_S = int(time.time()) - 105 * 86400
OLD = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(OLD_S))
SPEC: Object = {
    "Name": "web", "Labels": {"tier": "front"},
    "TaskTemplate": {
        "ContainerSpec": {
            "Image": "bb:1", "Labels": {"cl": "1"}, "Args": ["run"], "Env": ["A=1", "B=two"], "Init": False,
            "Mounts": [{"Type": "volume", "Source": "v1", "Target": "/data"}],
            "Hosts": ["10.0.0.1 db", "10.0.0.2 db"], "Groups": ["g1"],
            "Secrets": [{"File": {"Name": "sec1", "UID": "0", "GID": "0", "Mode": 292},
                         "SecretID": "sid1", "SecretName": "sec1"}],
            "Configs": [{"File": {"Name": "/c", "UID": "0", "GID": "0", "Mode": 292},
                         "ConfigID": "cid1", "ConfigName": "cfg1"}],
            "DNSConfig": {"Nameservers": ["1.1.1.1"], "Search": ["a.test"], "Options": ["ndots:1"]},
            "Sysctls": {"net.core.somaxconn": "1024"}, "CapabilityAdd": ["CAP_NET_RAW"],
            "CapabilityDrop": ["CAP_CHOWN"], "Ulimits": [{"Name": "nofile", "Hard": 100, "Soft": 50}],
            "Healthcheck": {"Test": ["CMD-SHELL", "true"], "Interval": 1000000000}, "Isolation": "default"},
        "Resources": {"Limits": {"NanoCPUs": 500000000, "MemoryBytes": 67108864}, "Reservations": {
            "GenericResources": [{"DiscreteResourceSpec": {"Kind": "gpu", "Value": 1}}]}},
        "RestartPolicy": {"Condition": "any", "Delay": 1000000000, "MaxAttempts": 2},
        "Placement": {"Constraints": ["node.role==worker"],
                      "Preferences": [{"Spread": {"SpreadDescriptor": "node.labels.zone"}}]},
        "Networks": [{"Target": "netid10"}], "ForceUpdate": 3, "Runtime": "container"},
    "Mode": {"Replicated": {"Replicas": 3}},
    "UpdateConfig": {"Parallelism": 2, "FailureAction": "pause", "Monitor": 5000000000, "MaxFailureRatio": 0,
                     "Order": "stop-first"},
    "EndpointSpec": {"Mode": "vip", "Ports": [
        {"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8080, "PublishMode": "ingress"}]},
}
SERVICE: Object = {"ID": "svcid1aaaaaaaaaaaaaaaaaaa", "Version": {"Index": 42}, "CreatedAt": T, "UpdatedAt": T, "Spec": SPEC,
           "PreviousSpec": SPEC, "Endpoint": {"Spec": SPEC["EndpointSpec"], "Ports": SPEC["EndpointSpec"]["Ports"]},
           "ServiceStatus": {"RunningTasks": 2, "DesiredTasks": 3, "CompletedTasks": 0}}
JOB: Object = {"ID": "jobid1aaaaaaaaaaaaaaaaaaa", "Version": {"Index": 7}, "CreatedAt": T, "UpdatedAt": T,
       "Spec": {"Name": "job", "Labels": {}, "TaskTemplate": {"ContainerSpec": {"Image": "bb:1"}, "ForceUpdate": 0},
                "Mode": {"ReplicatedJob": {"MaxConcurrent": 2, "TotalCompletions": 5}}},
       "ServiceStatus": {"RunningTasks": 0, "DesiredTasks": 2, "CompletedTasks": 5}, "Endpoint": {"Spec": {}}}
GLOBAL: Object = {"ID": "gloid1aaaaaaaaaaaaaaaaaaa", "Version": {"Index": 8}, "CreatedAt": T, "UpdatedAt": T,
          "Spec": {"Name": "glob", "Labels": {}, "TaskTemplate": {"ContainerSpec": {"Image": "bb:1@sha256:" + "a" * 64},
                                                                  "ForceUpdate": 0}, "Mode": {"Global": {}},
                   "EndpointSpec": {"Mode": "vip"}},
          "ServiceStatus": {"RunningTasks": 1, "DesiredTasks": 1, "CompletedTasks": 0},
          "Endpoint": {"Spec": {"Mode": "vip"}, "Ports": [
              {"Protocol": "tcp", "TargetPort": 90 + i, "PublishedPort": 9000 + i, "PublishMode": "ingress"}
              for i in range(3)]}}
# A client that waits for this service is done at once.
IDLE: Object = {"ID": "idleid1aaaaaaaaaaaaaaaaaa", "Version": {"Index": 9}, "CreatedAt": T, "UpdatedAt": T, "Endpoint": {"Spec": {}},
                "Spec": {"Name": "idle", "Labels": {}, "TaskTemplate": {"ContainerSpec": {"Image": "bb:1"}, "ForceUpdate": 0},
                         "Mode": {"Replicated": {"Replicas": 0}}, "UpdateConfig": {"Parallelism": 1, "Monitor": 1, "MaxFailureRatio": 0}}}
NODE: Object = {"ID": "nodeid1aaaaaaaaaaaaaaaaaa", "Version": {"Index": 11}, "CreatedAt": T, "UpdatedAt": T,
        "Spec": {"Labels": {"disk": "ssd"}, "Role": "manager", "Availability": "active"},
        "Description": {"Hostname": "n1", "Platform": {"Architecture": "x86_64", "OS": "linux"},
                        "Resources": {"NanoCPUs": 2000000000, "MemoryBytes": 25276514304},
                        "Engine": {"EngineVersion": "1.0", "Plugins": [{"Type": "Network", "Name": "overlay"},
                                                                       {"Type": "Network", "Name": "host"},
                                                                       {"Type": "Volume", "Name": "local"}]},
                        "TLSInfo": {"TrustRoot": "PEM\n", "CertIssuerSubject": "QQ==", "CertIssuerPublicKey": "Qg=="}},
        "Status": {"State": "ready", "Addr": "10.0.0.1"},
        "ManagerStatus": {"Leader": True, "Reachability": "reachable", "Addr": "10.0.0.1:2377"}}
NODE2 = copy.deepcopy(NODE)
NODE2.update(ID="nodeid2aaaaaaaaaaaaaaaaaa", Status={"State": "down", "Addr": "10.0.0.2", "Message": "gone"})
NODE2["Spec"] = {"Role": "worker", "Availability": "drain"}
NODE2["Description"]["Hostname"] = "n2"
del NODE2["ManagerStatus"]
SWARM: Object = {"ID": "clusterid", "Version": {"Index": 10}, "CreatedAt": T, "UpdatedAt": T,
         "Spec": {"Name": "default", "Labels": {}, "Orchestration": {"TaskHistoryRetentionLimit": 5},
                  "Raft": {"SnapshotInterval": 10000, "KeepOldSnapshots": 0, "LogEntriesForSlowFollowers": 500,
                           "ElectionTick": 10, "HeartbeatTick": 1},
                  "Dispatcher": {"HeartbeatPeriod": 5000000000}, "CAConfig": {"NodeCertExpiry": 7776000000000000},
                  "TaskDefaults": {}, "EncryptionConfig": {"AutoLockManagers": False}},
         "TLSInfo": {"TrustRoot": "-----BEGIN CERTIFICATE-----\nAA\n-----END CERTIFICATE-----\n"},
         "RootRotationInProgress": False, "JoinTokens": {"Worker": "SWMTKN-1-w", "Manager": "SWMTKN-1-m"}}
INFO: Object = {"ID": "x", "Name": "n1", "Swarm": {"NodeID": NODE["ID"], "NodeAddr": "10.0.0.1", "LocalNodeState": "active",
                                           "ControlAvailable": True, "Error": "", "RemoteManagers": []}}


def task(n: int, slot: int, state: str, desired: str, **status: Any) -> Object:
    return {"ID": "task%dxaaaaaaaaaaaaaaaaaaa" % n, "Version": {"Index": n}, "CreatedAt": "2026-11-20T12:00:0%d.1Z" % n,
            "UpdatedAt": T, "Spec": {"ContainerSpec": {"Image": "bb:%d@sha256:%s" % (n % 3, "b" * 64)}},
            "ServiceID": SERVICE["ID"], "Slot": slot, "NodeID": (NODE if n % 2 else NODE2)["ID"],
            "Status": dict({"Timestamp": OLD, "State": state}, **status), "DesiredState": desired}


TASKS = [task(1, 1, "failed", "shutdown", Err="task: non-zero exit (137): something rather long to be cut"),
         task(2, 1, "running", "running"), task(3, 2, "running", "running"), task(4, 10, "pending", "running"),
         task(5, 3, "running", "running",
              PortStatus={"Ports": [{"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8081, "PublishMode": "host"}]})]
SECRET: Object = {"ID": "sid1aaaaaaaaaaaaaaaaaaaaa", "Version": {"Index": 1}, "CreatedAt": OLD,
          "UpdatedAt": OLD, "Spec": {"Name": "sec1", "Labels": {"a": "b"}}}
SECRET2: Object = {**SECRET, "ID": "sid2aaaaaaaaaaaaaaaaaaaaa", "Spec": {"Name": "sec2", "Labels": {}}}
CONFIG: Object = {**SECRET, "ID": "cid1aaaaaaaaaaaaaaaaaaaaa", "Spec": {"Name": "cfg1", "Labels": {}, "Data": "az12"}}
CONFIG2: Object = {**CONFIG, "ID": "cid2aaaaaaaaaaaaaaaaaaaaa", "Spec": {"Name": "cfg2", "Labels": {}, "Data": "az12"}}


def network(name: str, driver: str = "overlay", scope: str = "swarm") -> Object:
    return {"Name": name, "Id": name.replace("net", "netid"), "Created": T, "Scope": scope, "Driver": driver,
            "EnableIPv6": False, "IPAM": {"Driver": "default", "Config": [{"Subnet": "10.0.2.0/24"}]}, "Internal": False,
            "Attachable": False, "Ingress": False, "Options": {}, "Labels": {"k": "v"}}


NETWORKS = [network("net10"), network("net2"), network("bridge", "bridge", "local")]
CONTAINER: Object = {"Id": "c" * 64, "Names": ["/web.1.x"], "Image": "bb:1", "ImageID": "sha256:" + "d" * 64, "Command": "httpd -f -p 80 -h /www",
             "Created": OLD_S, "Ports": [], "Labels": {"a": "b"}, "State": "running", "Status": "Up 4 seconds",
             "NetworkSettings": {"Networks": {"net1": {}}}, "Mounts": []}
IMAGE: Object = {"Id": "sha256:" + "d" * 64, "RepoTags": ["localhost:5000/x/y:2"], "RepoDigests": ["bb@sha256:" + "e" * 64],
         "Created": OLD_S, "Size": 1984321, "SharedSize": -1, "Containers": -1}
EVENT: Object = {"Type": "service", "Action": "create", "Actor": {"ID": "abc", "Attributes": {"name": "ev", "a": "1"}},
         "scope": "swarm", "time": 1795180248, "timeNano": 1795180248942865795}


def find(items: list[Object], name: str) -> Object | None:
    for o in items:
        names = [o.get("ID"), o.get("Id"), o.get("Name"), o.get("Spec", {}).get("Name"),
                 o.get("Description", {}).get("Hostname")]
        if name in names or any(n and n.startswith(name) and len(name) > 5 for n in names[:2]):
            return o
    return None


def frame(stream: int, text: bytes) -> bytes:
    return bytes([stream, 0, 0, 0]) + len(text).to_bytes(4, "big") + text


def archive() -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        tar.addfile(tarfile.TarInfo("f"))
    return out.getvalue()


def path_stat(path: str) -> str:
    """In every container /link leads to the file /f, and all else is a directory."""
    mode = {"/f": 0o644, "/link": 1 << 27}.get(path, 1 << 31)
    stat = {"name": os.path.basename(path), "size": 0, "mode": mode, "mtime": T, "linkTarget": "/f" if path == "/link" else ""}
    return base64.b64encode(json.dumps(stat).encode()).decode()


def answer(method: str, path: str, query: Query) -> tuple[int, Any]:
    """Returns (status, JSON value or bytes)."""
    def one(kind: str, items: list[Object], name: str) -> tuple[int, Any]:
        o = find(items, name)
        return (200, o) if o else (404, {"message": "%s %s not found" % (kind, name)})

    lists = {"services": [SERVICE, GLOBAL, JOB], "nodes": [NODE, NODE2], "tasks": TASKS, "secrets": [SECRET, SECRET2],
             "configs": [CONFIG, CONFIG2], "networks": NETWORKS}
    parts = path.strip("/").split("/")
    if parts[:2] == ["_mesh", "stacks"]:
        return 404, {"message": "page not found"}
    if method == "DELETE":
        if parts[0] in ("containers", "volumes"):
            return 204, b""
        if parts[0] == "images":
            return 200, [{"Untagged": "bb:1"}, {"Deleted": "sha256:1"}]
        status, o = one(parts[0][:-1], lists[parts[0]], parts[1])
        return (204 if parts[0] in ("secrets", "configs", "networks") else 200, b"") if o and status == 200 else (status, o)
    if method == "POST":
        if path in ("/images/create", "/images/load"):
            return 200, {"status": "done"}
        if path == "/build":
            return 200, json.dumps({"aux": {"ID": IMAGE["Id"]}}).encode() + json.dumps({"stream": IMAGE["Id"] + "\n"}).encode()
        if path.endswith("/push"):
            return 200, {"status": "pushed"}
        if path == "/auth":
            return 200, {"Status": "Login Succeeded"}
        if path == "/commit":
            return 201, {"Id": IMAGE["Id"]}
        if path.endswith("/wait"):
            return 200, {"StatusCode": 0}
        if path in ("/images/prune", "/volumes/prune", "/containers/prune", "/build/prune"):
            return 200, {"SpaceReclaimed": 0}
        if path.endswith("/create") or parts[0] == "containers" and parts[-1] == "exec":
            return 201, {"ID": "newid", "Id": "newid", "Warnings": None, "Warning": "", "Name": "vol"}
        if path == "/swarm/init":
            return 200, NODE["ID"]
        if path == "/networks/prune":
            return 200, {"NetworksDeleted": ["net2"]}
        if path.endswith("/update") and parts[0] == "services":
            return 200, {"Warnings": None}
        if path.endswith(("/stop", "/kill", "/restart")):
            return 204, b""
        return 200, b""
    if path.endswith("/archive"):
        return 200, archive() if method == "GET" else b""
    if path in ("/services/newid", "/services/idle", "/services/" + IDLE["ID"]):
        return 200, IDLE
    if parts[:2] == ["_mesh", "services"] and parts[3:] == ["change"]:
        return 200, {"Name": "idle", "State": "completed", "Now": T, "Wanted": 0, "Running": 0, "Tasks": []}
    if path == "/tasks" and IDLE["ID"] in str(query):
        return 200, []
    if parts[0] == "exec":
        return 200, {"ExitCode": 0}
    if path == "/version":
        return 200, {"Version": "1.0", "ApiVersion": "1.47", "Os": "linux"}
    if path == "/system/df":
        return 200, {"LayersSize": 0, "Images": [], "Containers": [], "Volumes": []}
    if path.endswith("/stats"):
        return 200, {"id": "c" * 64, "name": "/web", "pids_stats": {"current": 3}}
    if path == "/images/get":
        return 200, b"an archive"
    if parts[0] == "images" and len(parts) > 2:
        return 200, {"Id": IMAGE["Id"]}
    if parts[0] == "volumes" and len(parts) == 2:
        return 200, {"Name": parts[1], "Driver": "local"}
    if path == "/info":
        return 200, INFO
    if path == "/swarm":
        return 200, SWARM
    if path == "/swarm/unlockkey":
        return 200, {"UnlockKey": ""}
    if parts[0] == "distribution":
        if "pin" in path:
            return 200, {"Descriptor": {"mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": "sha256:" + "f" * 64,
                                        "size": 1}, "Platforms": [{"architecture": "amd64", "os": "linux"}]}
        return 500, {"message": "no registry"}
    if path == "/containers/json":
        return 200, [CONTAINER]
    if path == "/images/json":
        return 200, [IMAGE]
    if path == "/events":
        return 200, json.dumps(EVENT).encode() + b"\n"
    if path == "/volumes":
        return 200, {"Volumes": [{"Name": "v1", "Driver": "local", "Mountpoint": "/m", "Labels": None, "Scope": "local",
                                  "Options": None, "CreatedAt": T}], "Warnings": None}
    if parts[-1] == "logs":
        d = "com.docker.swarm.node.id=%s,com.docker.swarm.service.id=%s,com.docker.swarm.task.id=%s " % (
            NODE["ID"], SERVICE["ID"], TASKS[1]["ID"]) if parts[0] == "services" else ""
        ts = T + " " if query.get("timestamps") else ""
        return 200, frame(1, (ts + d + "one\n").encode()) + frame(2, (ts + d + "two\n").encode())
    if parts[0] == "containers" and parts[-1] == "json":
        return 200, {"Id": "c" * 64, "Name": "/web", "Config": {"Tty": False, "OpenStdin": True}, "HostConfig": {}, "State": {"Running": True}}
    if parts[-1] == "top":
        return 200, {"Titles": ["UID", "PID", "CMD"], "Processes": [["root", "1", "httpd -f"]]}
    if path == "/services" and "filters" in query:
        f = json.loads(query["filters"][0])
        wanted = list(f.get("id", {})) + list(f.get("name", {}))
        if wanted:
            return 200, [s for s in (find(lists["services"], w) for w in wanted) if s]
    if len(parts) == 1 and parts[0] in lists:
        return 200, lists[parts[0]]
    if len(parts) == 2 and parts[0] in lists:
        return one(parts[0][:-1], lists[parts[0]], parts[1])
    return 404, {"message": "no such thing: %s %s" % (method, path)}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: "Fake"

    def address_string(self) -> str:
        return "client"

    def log_message(self, format: str, *args: Any) -> None:
        pass

    def reply(self, status: int, body: Any, stat: str = "") -> None:
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        is_from_proxy = status == 403 and isinstance(body, bytes)
        if not is_from_proxy:
            self.send_header("Api-Version", self.server.api_version)
        self.send_header("Ostype", "linux")
        self.send_header("Content-Type", "application/json")
        if stat:
            self.send_header("X-Docker-Container-Path-Stat", stat)
        if status != 204:
            self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        if self.command != "HEAD" and status != 204:
            self.wfile.write(data)

    def handle_any(self) -> None:
        if self.headers.get("Transfer-Encoding") == "chunked":
            raw = b""
            while True:
                n = int(self.rfile.readline().split(b";")[0], 16)
                raw += self.rfile.read(n)
                self.rfile.readline()
                if not n:
                    break
        else:
            raw = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        url = urllib.parse.urlsplit(self.path)
        path = re.sub(r"^/v1\.\d+", "", url.path)
        if path == "/_ping":
            return self.reply(200, b"OK" if self.command == "GET" else b"")
        query = urllib.parse.parse_qs(url.query)
        try:
            body = json.loads(raw) if raw else None
        except ValueError:
            body = raw
        auth = self.headers.get("X-Registry-Auth") or self.headers.get("X-Registry-Config", "")
        self.server.requests.append(Request(self.command, path, query, body, json.loads(base64.urlsafe_b64decode(auth) or "null")))
        try:
            if self.headers.get("Upgrade"):
                self.wfile.write(b"HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n")
                self.close_connection = True
            else:
                stat = path_stat(query["path"][0]) if path.endswith("/archive") else ""
                self.reply(*self.server.answer(self.command, path, query), stat)
        except BrokenPipeError:
            pass  # the client needs no more of the answer

    do_GET = do_PUT = do_POST = do_DELETE = do_HEAD = handle_any


class Fake(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    daemon_threads = True
    request_queue_size = 128  # docker's client fails at once when the queue is full
    api_version = "1.47"

    def __init__(self, directory: str):
        self.dir, self.host = directory, f"unix://{directory}/d.sock"
        self.requests: list[Request] = []
        self.answer: Callable[[str, str, Query], tuple[int, Any]] = answer
        self.env = {"PATH": os.environ["PATH"], "DOCKER_HOST": self.host, "DOCKER_CONFIG": directory, "FROM_HERE": "yes",
                    "HOME": directory, "TZ": "UTC", "DOCKER_BUILDKIT": "0", "ASAN_OPTIONS": "detect_leaks=0"}
        super().__init__(f"{directory}/d.sock", Handler)

    def run(self, argv: list[str], stdin: str = "") -> tuple["subprocess.CompletedProcess[str]", list[Request]]:
        """Runs a client in the daemon's directory. Returns its result and its requests."""
        self.requests = []
        p = subprocess.run(argv, input=stdin, capture_output=True, text=True, env=self.env, timeout=30, cwd=self.dir)
        return p, self.requests


@contextlib.contextmanager
def serving(directory: str) -> Iterator[Fake]:
    with Fake(directory) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def normal(value: Any, key: str = "") -> Any:
    """Removes differences without a meaning for the API: null or absent, the order of labels, true or 1 in queries."""
    if isinstance(value, dict):
        return {k: normal(v, k) for k, v in value.items() if v is not None}
    if isinstance(value, list):
        items = [normal(v) for v in value]
        # docker keeps these in maps, so their order varies
        unordered = ("Env", "Secrets", "Configs", "Ports", "GenericResources", "Config")
        return sorted(items, key=lambda i: json.dumps(i, sort_keys=True)) if key in unordered else items
    return value


def query_normal(query: Query) -> Query:
    same = {"false": "0", "true": "1"}
    return {k: [same.get(x, x) for x in v] for k, v in query.items() if v not in (["0"], ["false"], [""])}
