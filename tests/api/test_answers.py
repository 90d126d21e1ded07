# SPDX-License-Identifier: GPL-2.0-or-later
"""Every kind of object, field by field beside the answers of Docker's engine 20.10 (API 1.41) in engine_answers.jsonl.

A line there has a request that creates an object, with the engine's answers about it; or a path and its answer. Specs must be equal.
Elsewhere each member of the engine's answer must be there with the same type, and booleans and states must be equal.
"""
import json
import re
import shutil
import socket
from pathlib import Path
from typing import Any, Iterator

from meshlab import IMAGE, Lab, wait_for

RECORDED = [json.loads(line) for line in Path(__file__).with_name("engine_answers.jsonl").read_text().splitlines()]
EQUAL = re.compile(r"^\w+( with defaults| task)?\.(Spec|Endpoint\.(Spec|Ports)|DesiredState|Status\.(State|Message|PortStatus))\b")
# Differences on purpose: a pattern of the path, and the reason.
KNOWN = {
    r"^\w+ task\.Spec\.Runtime$|with defaults\.Spec\.TaskTemplate\.Resources\.Reservations$": "meshd says more",
    r"^hp task\.Status\.PortStatus": "this engine lists the port twice",
    r"DefaultAddrPool$|RepoDigests$|BuildCache$|HostConfig\.(Devices|Blkio\w*Device\w*)$": "a list instead of null, as later engines have it",
    r"KernelMemory|BridgeNf|BuilderSize": "later engines have dropped it",
    r"GoVersion$|^/info\.(NFd|NGoroutines|\w+Commit|Runtimes\.)|GraphDriver\.Data|^/networks\.bridge\.Options": "an internal of dockerd",
    r"^/info\.(OomKillDisable|LiveRestoreEnabled)$|^/networks\.ingress\.EnableIPv6$": "meshd behaves differently",
    r"^/info\.(SwapLimit|MemoryLimit|PidsLimit|CPUSet|IPv4Forwarding|Warnings)|AppArmorProfile|GitCommit|BuildTime": "it depends on the machine or the build",
    r"percpu_usage$|memory_stats\.stats\.(total_|hierarchical_|cache|dirty|mapped_file|pgpg|rss|writeback)": "only cgroup v1 has it",
    r"^\w+\.Containers$|Config\.(Env|Cmd|Entrypoint)$|\[\]\.Ports$|Volumes\[\]\.Labels$": "the recorded object was in another state, or had another image",
}


def differences(theirs: Any, ours: Any, path: str) -> Iterator[str]:
    equal = EQUAL.search(path)
    if isinstance(theirs, dict) and isinstance(ours, dict):
        for key in theirs:
            yield from differences(theirs[key], ours[key], f"{path}.{key}") if key in ours else [f"{path}.{key}: is missing"]
        yield from (f"{path}.{key}: the engine has none" for key in ours if equal and key not in theirs)
    elif isinstance(theirs, list) and isinstance(ours, list) and (len(theirs) == len(ours) or (theirs and ours and not equal)):
        for one, other in zip(theirs, ours) if equal else zip(theirs[:1], ours):
            yield from differences(one, other, f"{path}[]")
    elif type(theirs) is not type(ours) or (theirs != ours and (equal or isinstance(theirs, (bool, list)) or (theirs and ours == ""))):
        yield f"{path}: {json.dumps(ours)[:80]} instead of {json.dumps(theirs)[:80]}"


def create_all(lab: Lab) -> list[Any]:
    """Sends the recorded requests. Returns the records, with the ids of the new objects in them."""
    text = json.dumps([r for r in RECORDED if "request" in r])
    for i in range(len(json.loads(text))):
        record = json.loads(text)[i]
        status, said = lab.raw(1, "POST", f"/v1.41/{record['kind']}/create", record["request"])
        assert status == 201, said
        text = text.replace(record["id"], said.get("ID") or said["Id"])
    records: list[Any] = json.loads(text)
    return records


def task_like(lab: Lab, recorded: Any) -> Any:
    def alike(t: Any) -> bool:
        return (t["Status"]["State"], t["DesiredState"], "Slot" in t) == (recorded["Status"]["State"], recorded["DesiredState"], "Slot" in recorded)

    task = wait_for(lambda: next(filter(alike, lab.tasks(recorded["ServiceID"])), None), what=f"a task of {recorded['ServiceID']}")
    task.get("NetworksAttachments", []).sort(key=lambda a: not a["Network"]["Spec"].get("Ingress"))  # the engine's order
    return task


def of_created(lab: Lab, record: Any) -> Iterator[str]:
    name, path = record["request"]["Name"], f"/v1.41/{record['kind']}/{record['id']}"
    if "task" in record:
        yield from differences(record["task"], task_like(lab, record["task"]), f"{name} task")
    if record["kind"] == "services":
        listed = next(s for s in lab.get(1, "/v1.41/services") if s["ID"] == record["id"])
        assert listed["Spec"] == lab.get(1, path)["Spec"]
    yield from differences(record["answer"], lab.get(1, path), name)
    if "with defaults" in record:
        yield from differences(record["with defaults"], lab.get(1, f"{path}?insertDefaults=true"), f"{name} with defaults")


def of_others(lab: Lab) -> Iterator[str]:
    plain, web = (lab.running(name)[0]["Status"]["ContainerStatus"]["ContainerID"] for name in ("nd", "web"))
    run = lab.raw(1, "POST", f"/containers/{plain}/exec", {"Cmd": ["hostname"], "AttachStdout": True, "AttachStderr": True})[1]["Id"]
    lab.raw(1, "POST", f"/exec/{run}/start", {"Detach": True})
    wait_for(lambda: lab.get(1, f"/exec/{run}/json")["ExitCode"] == 0, what="the command to end")
    for record in (r for r in RECORDED if "path" in r):
        path, theirs = record["path"], record["answer"]
        ours = lab.get(1, "/v1.41" + path.format(run if path.startswith("/exec") else plain))
        if path == "/networks":
            theirs, ours = ({n["Name"]: n for n in networks} for networks in (theirs, ours))
        elif path == "/containers/json":
            ours = [c for c in ours if c["Id"] == web]
        elif path == "/system/df":
            ours["Containers"] = [c for c in ours["Containers"] if c["Id"] == plain]
        yield from differences(theirs, ours, path.split("?")[0])


def test_objects_have_the_fields_of_the_engines(fresh_lab: Any) -> None:
    lab = fresh_lab(nodes=1)
    lab.docker(1, "create", "--name", "base", IMAGE)
    lab.docker(1, "commit", "--change", "ENV PORT=80", "base", "bb:1")
    lab.docker(1, "rm", "base")
    records = create_all(lab)
    plain = lab.wait_running("nd", 1)[0]  # it was created last, so the leader has given all others their addresses
    found = [d for record in records for d in of_created(lab, record)] + list(of_others(lab))
    address = lab.get(1, f"/containers/{plain['Status']['ContainerStatus']['ContainerID']}/json")["NetworkSettings"]["Networks"]["bridge"]
    assert f"inet {address['IPAddress']}/{address['IPPrefixLen']}" in lab.exec(plain, "ip", "address").stdout
    assert f"default via {address['Gateway']} " in lab.exec(plain, "ip", "route").stdout
    unknown = [d for d in found if not any(re.search(pattern, d.split(": ")[0]) for pattern in KNOWN)]
    assert not unknown, "\n".join(unknown)


def test_an_answer_sent_back_replaces_no_task(lab: Lab) -> None:
    """The stored spec leaves the values empty, as those of earlier releases do."""
    mount = {"Source": "/tmp", "Target": "/host", "BindOptions": {}}
    spec = {"Name": "terse", "TaskTemplate": {"ContainerSpec": {"Image": IMAGE, "Mounts": [mount]}, "RestartPolicy": {}},
            "UpdateConfig": {}, "EndpointSpec": {"Ports": [{"TargetPort": 8000}]}}
    assert lab.raw(1, "POST", "/services/create", spec)[0] == 201
    task = lab.wait_running("terse", 1)[0]
    shown = lab.get(1, "/services/terse")
    assert shown["Spec"]["EndpointSpec"]["Mode"] == shown["Endpoint"]["Spec"]["Mode"] == "vip"
    assert shown["Spec"]["TaskTemplate"]["RestartPolicy"] == task["Spec"]["RestartPolicy"] == {"Condition": "any", "MaxAttempts": 0}
    assert (shown["Spec"]["UpdateConfig"]["FailureAction"], shown["Spec"]["UpdateConfig"]["Order"]) == ("pause", "stop-first")
    assert task["Spec"]["ContainerSpec"]["Mounts"] == [dict(mount, Type="bind", BindOptions={"Propagation": "rprivate"})]
    for again in shown["Spec"], spec:
        version = lab.get(1, "/services/terse")["Version"]["Index"]
        assert lab.raw(1, "POST", f"/services/terse/update?version={version}", again)[0] == 200
        assert "PreviousSpec" not in lab.get(1, "/services/terse")
    lab.docker(1, "service", "scale", "-d", "terse=2")
    assert task["ID"] in [t["ID"] for t in lab.wait_running("terse", 2)]
    assert len(lab.tasks("terse", 1, **{"_up-to-date": "true"})) == len(lab.tasks("terse")) == 2


def test_a_job_with_a_limit_of_attempts(lab: Lab, cli: Any) -> None:
    """Both clients send the restart condition "any" with it."""
    cli(lab, 1, "service", "create", "-d", "--name", "once", "--mode", "replicated-job", "--restart-max-attempts", "2", IMAGE, "true")
    wait_for(lambda: [t["Status"]["State"] for t in lab.tasks("once")] == ["complete"], what="the job to complete")


def test_a_go_program_gets_no_digest_for_a_loaded_image(lab: Lab) -> None:
    """OpenTofu's second plan is empty only if the service names the image as it was given."""
    for agent, status in ("Docker-Client/28.2.2 (linux)", 200), ("Go-http-client/1.1", 404):
        assert lab.raw(1, "GET", f"/distribution/{IMAGE}/json", headers={"User-Agent": agent})[0] == status


def test_versions(lab: Lab) -> None:
    own = lab.get(1, "/_mesh/node")["Version"]
    version, info = lab.get(1, "/version"), lab.get(1, "/info")
    assert int(version["Version"].split(".")[0]) >= 27 and info["ServerVersion"] == version["Version"]
    assert {c["Name"]: c["Version"] for c in version["Components"]} == {"Engine": version["Version"], "meshd": own}
    assert lab.meshctl(1, "version", "--format", "{{.Server.Version}}").stdout.strip() == info["MeshdVersion"] == own
    assert f"Server Version: {own}\n" in lab.meshctl(1, "info").stdout


def test_a_worker_knows_the_overlays_of_its_containers(lab: Lab) -> None:
    def names() -> list[str]:
        return sorted(lab.docker(2, "network", "ls", "--filter", "scope=swarm", "--format", "{{.Name}}").stdout.split())

    lab.docker(1, "network", "create", "-d", "overlay", "--attachable", "--label", "team=a", "--ipv6", "agents")
    lab.docker(1, "network", "create", "-d", "overlay", "unused")
    task = lab.create("--name", "agent", "--network", "agents", "--constraint", "node.hostname==n2", IMAGE)[0]
    container = task["Status"]["ContainerStatus"]["ContainerID"]
    managers = lab.get(1, "/networks/agents")

    def check() -> None:
        assert names() == ["agents", "ingress"]
        endpoint = lab.get(2, f"/containers/{container}/json")["NetworkSettings"]["Networks"]["agents"]
        for ref in "agents", endpoint["NetworkID"], endpoint["NetworkID"][:12]:
            ours = lab.get(2, f"/networks/{ref}")
            on = ours.pop("Containers")[container]
            assert [on["IPv4Address"], on["IPv6Address"]] == task["NetworksAttachments"][0]["Addresses"]
            assert ours == {key: managers[key] for key in ours} and ours["Labels"] == {"team": "a"}
        assert lab.docker(2, "ps", "-q", "--no-trunc", "--filter", "network=agents").stdout.split() == [container]

    check()
    assert "not a swarm manager" in lab.docker(2, "network", "rm", "agents", rc=1).stderr
    lab.verb("cut", 2)
    lab.verb("stop", 2)
    lab.verb("start", 2)
    check()
    lab.verb("heal", 2)
    lab.docker(1, "service", "rm", "agent")
    wait_for(lambda: names() == ["ingress"], what="the worker to forget the network")


def test_answers_follow_the_daemon(fresh_lab: Any, tmp_path: Path) -> None:
    runtime = tmp_path / "own-crun"
    runtime.symlink_to(str(shutil.which("crun")))
    lab = fresh_lab(nodes=1, plane="nft", env={"MESH_LOG_LEVEL": "debug", "MESHD_RUNTIME": str(runtime), "MESH_INSECURE_REGISTRIES": "hub.test:5000"})
    info = lab.get(1, "/info")
    assert info["Debug"] and info["DefaultRuntime"] == "own-crun" and info["Runtimes"] == {"own-crun": {"path": str(runtime)}}
    assert {name: index["Secure"] for name, index in info["RegistryConfig"]["IndexConfigs"].items()} == {"docker.io": True, "hub.test:5000": False}

    lab.meshctl(1, "create", "--name", "own", IMAGE)
    assert lab.get(1, "/containers/own/json")["HostConfig"]["Runtime"] == "own-crun"
    lab.meshctl(1, "commit", "own", "child:1")
    parents = {i["RepoTags"][0]: i["ParentId"] for i in lab.get(1, "/images/json")}
    assert parents["child:1"] == lab.get(1, f"/images/{IMAGE}/json")["Id"]

    for network in "host", "none":
        lab.meshctl(1, "run", "-d", "--name", f"on-{network}", "--network", network, IMAGE, "sleep", "9999")
        assert [c["Name"] for c in lab.get(1, f"/networks/{network}")["Containers"].values()] == [f"on-{network}"]

    assert info["NEventsListener"] == 0
    with socket.socket(socket.AF_UNIX) as listener:
        listener.connect(lab.sock(1))
        listener.sendall(b"GET /events HTTP/1.1\r\nHost: n1\r\n\r\n")
        wait_for(lambda: lab.get(1, "/info")["NEventsListener"] == 1, what="the listener to count")
