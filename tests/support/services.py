# SPDX-License-Identifier: GPL-2.0-or-later
"""Networks, labels and addresses of services in a lab. Commands go to its first node."""
from typing import Any

from meshlab import IMAGE, Lab, wait_for


def overlay(lab: Lab, name: str, *args: str) -> None:
    lab.meshctl(1, "network", "create", "-d", "overlay", *args, name)


def on_node(k: int) -> list[str]:
    return ["--constraint", f"node.hostname==n{k}"]


def label(lab: Lab, service: str, *pairs: str) -> None:
    lab.meshctl(1, "service", "update", "-d", *[x for p in pairs for x in ("--label-add", p)], service)


def addresses(task: dict[str, Any], net: str | None = None) -> list[str]:
    """The task's addresses on that network, or on all."""
    return [a.split("/")[0] for x in task["NetworksAttachments"] if net in (None, x["Network"]["Spec"]["Name"]) for a in x["Addresses"]]


def address(task: dict[str, Any], net: str) -> str:
    return addresses(task, net)[0]


def vip(lab: Lab, service: str, net: str) -> str:
    nets = {n["Name"]: n["Id"] for n in lab.get(1, "/networks")}
    ends = lab.get(1, f"/services/{service}")["Endpoint"]["VirtualIPs"]
    return next(str(v["Addr"]).split("/")[0] for v in ends if v["NetworkID"] == nets[net])


def wait_stopped(lab: Lab, service: str) -> None:
    wait_for(lambda: all("running" not in (t["DesiredState"], t["Status"]["State"]) for t in lab.tasks(service)), 40, f"the tasks of {service} to end")


def with_python(*args: str) -> list[str]:
    """The last arguments of `service create` for an idle task that has this machine's Python."""
    mounts = [x for d in ("/usr", "/lib", "/lib64") for x in ("--mount", f"type=bind,source={d},target={d},readonly")]
    return [*args, *mounts, "--stop-signal", "SIGKILL", IMAGE, "sleep", "100000"]
