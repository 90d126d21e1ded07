# SPDX-License-Identifier: GPL-2.0-or-later
"""Property 2 beside strangers: services with a stack's short names get none of its clients, and reach only what it publishes."""
import json
import time

from .stacks import Stack
from .steps.releases import WAIT
from .world import World

NAME, RELEASE = "stranger", "stranger/1"
PUBLISHED, PRIVATE_PORT = 8090, 8100
WATCH_S = 3


def service(**more: object) -> dict[str, object]:
    return {"image": "walk:1", "environment": {"RELEASE": RELEASE}, "stop_grace_period": "1s", **more}


def addresses(w: World, name: str) -> list[str]:
    """Returns the IPv4 addresses of the service's tasks, on all their networks."""
    tasks = [task["ID"] for task in w.user.running(name)]
    listed = w.user.read("inspect", "--format", "{{range .NetworksAttachments}}{{range .Addresses}}{{.}} {{end}}{{end}}", *tasks).output if tasks else ""
    return [word.partition("/")[0] for word in listed.split() if "/" in word and ":" not in word]


def closed_doors(w: World, stack: Stack) -> list[str]:
    """A front's port 8000 may be published."""
    fronts, others = stack.full_names(stack.fronts), stack.full_names(["api"])
    return [*(f"{host}:{PRIVATE_PORT}" for name in fronts for host in [name, *addresses(w, name)]),
            *(f"{host}:8000" for name in others for host in [name, *addresses(w, name)])]


def passing(w: World, doors: list[str]) -> list[str]:
    """Returns those that a task of the stranger reaches."""
    script = 'for door; do (wget -qO- "http://127.0.0.1:8000/try/$door/" | grep -q passed && echo "passed $door") & done; wait'
    lines = w.user.read("exec", f"{NAME}_web", "sh", "-c", script, "-", *doors).output.splitlines()
    return [line.split()[1] for line in lines if line.startswith("passed ")]


def visit(w: World) -> None:
    """A stack and a single service come with the names of the others, and go again."""
    if any(node.build != w.build for node in w.site.nodes):
        return

    file = {"services": {"web": service(ports=[f"{PUBLISHED}:8000"]), "canary": service(), "api": service()}}
    (w.site.desk.folder / f"srv/{NAME}.yml").write_text(json.dumps(file, indent=1))
    w.user.insist("stack", "deploy", "-q", "--detach=false", *WAIT, "-c", f"{NAME}.yml", NAME)
    w.user.insist("service", "create", "-q", "--name", "web", "--env", f"RELEASE={RELEASE}", "--stop-grace-period", "1s", "walk:1")

    own = f"api:{PRIVATE_PORT}"
    passed = passing(w, [own, *(door for stack in w.deployed() for door in closed_doors(w, stack))])
    assert own in passed, "the stranger does not reach its own service"
    if opened := [door for door in passed if door != own]:
        w.report("traffic", f"a task of another stack reaches {', '.join(opened)}")

    if w.laptop:
        w.laptop.try_also(addresses(w, f"{NAME}_web"))
    time.sleep(WATCH_S)
    if misled := {r.stack.name for r in w.clients.requests if RELEASE in r.text}:
        w.report("traffic", f"a stranger has answered clients of {', '.join(sorted(misled))}")

    w.user.insist("service", "rm", "web")
    w.user.insist("stack", "rm", NAME)
