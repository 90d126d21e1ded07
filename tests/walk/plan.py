# SPDX-License-Identifier: GPL-2.0-or-later
"""Draws a seed's stacks and steps. A plan depends on nothing that happens in the cluster, so any part of it can run again."""
import json
import random
from collections.abc import Collection, Iterable, Iterator
from dataclasses import asdict, dataclass, replace

from .stacks import BREAKAGES, FEATURES, NAMES, NEEDS, SINGLE_STORES, SWITCHES, Stack

SETTINGS = ["IPv6", "short DNS timeouts"]
# With the first, machine 3 is in another public subnet. The second adds a worker behind a home router. The nft driver can have neither.
PUBLIC_LINK, NAT = "public link", "NAT"
LINKS = {PUBLIC_LINK: 0.25, NAT: 0.2}  # the share of the seeds that draw each
PEER, PEER_SHARE = "a peer", 0.4  # of the VPN
CLUSTER_FEATURES = [*SETTINGS, *LINKS, PEER]
ENCRYPT, ENCRYPT_MODES = "set encryption", ["auto", "always", "never"]
STORES = (*SINGLE_STORES, "members")
# The last release loses the rows of these, so no step comes between the upgrades of the nodes.
KEPT_BY_THIS_RELEASE = "absolute paths", "declared volumes"
# The last release splits the rows of these at once.
NEEDS_THIS_RELEASE = "replicas on one volume"
MANAGERS = 3
WORKER = 3  # the node behind NAT
START_AND_END_S = 25


@dataclass(frozen=True)
class Kind:
    """seconds is about what a step takes. It needs a stack with one of the features. Two steps with machines never overlap, and one
    that is alone overlaps nothing. older says that it is drawn while nodes still run the last release."""
    seconds: int
    needs: tuple[str, ...] = ()
    machines: bool = False
    alone: bool = False
    older: bool = False


KINDS = {
    "deploy": Kind(10, older=True),
    "deploy broken": Kind(30),
    "deploy elsewhere": Kind(6),
    "name other data": Kind(3, tuple(SINGLE_STORES), alone=True),
    "deploy a second stack": Kind(3, ("folders",), alone=True),
    "roll back": Kind(8, older=True),
    "scale": Kind(5, older=True),
    "scale to 0 and back": Kind(10),
    "skip a member": Kind(10, ("members",), alone=True),
    "remove": Kind(6),
    "order": Kind(20),
    "outage": Kind(70, alone=True),
    "move": Kind(10, STORES, older=True),
    "prune": Kind(3, STORES),
    "back up": Kind(4, STORES, older=True),
    "restore a stack": Kind(10, STORES, alone=True),
    "drill": Kind(70, STORES, alone=True),
    "restore everything": Kind(80, STORES, alone=True),
    "drain": Kind(17, machines=True, older=True),
    "reboot": Kind(25, machines=True),
    "stop a daemon": Kind(20, machines=True),
    "kill a daemon": Kind(5, machines=True),
    "cut off": Kind(25, machines=True),
    "power cut": Kind(30, machines=True),
    "lose a name server": Kind(15, ("calls outside", "policies")),
    "upgrade": Kind(4, machines=True),
    ENCRYPT: Kind(6),
}
NEED_A_BACKUP = ["restore a stack", "drill", "restore everything"]
CHANGE_THE_FILE = ["deploy", "deploy broken", "deploy elsewhere", "roll back", "remove"]


@dataclass(frozen=True)
class Step:
    """node counts from 0. With `beside`, the step begins that many seconds after the one before it has begun."""
    kind: str
    stack: str = ""
    service: str = ""
    node: int | None = None
    how: str = ""
    number: int = 0
    beside: float | None = None

    def __str__(self) -> str:
        details = [f"{self.stack}_{self.service}" if self.service else self.stack, "" if self.node is None else f"machine {self.node + 1}",
                   self.how, str(self.number or "")]
        return self.kind + (f" ({', '.join(filter(None, details))})" if any(details) else "")


@dataclass(frozen=True)
class Plan:
    """drivers are those of the managers."""
    seed: int
    features: tuple[str, ...]
    drivers: tuple[str, ...]
    stacks: tuple[Stack, ...]
    steps: tuple[Step, ...]

    @property
    def links(self) -> list[str]:
        return [link for link in LINKS if link in self.features]

    def groups(self) -> list[list[Step]]:
        """The steps of a group overlap."""
        groups: list[list[Step]] = []
        for step in self.steps:
            if step.beside is not None and groups and may_join(groups[-1], step):
                groups[-1].append(step)
            else:
                groups.append([replace(step, beside=None)])
        return groups

    def text(self) -> str:
        return json.dumps(asdict(self), indent=1) + "\n"

    @staticmethod
    def parse(text: str) -> "Plan":
        """Raises ValueError if the text is no plan that could run."""
        try:
            p = json.loads(text)
            stacks = tuple(Stack(s["name"], tuple(s["features"]), s["variant"]) for s in p["stacks"])
            plan = Plan(p["seed"], tuple(p["features"]), tuple(p["drivers"]), stacks, tuple(Step(**s) for s in p["steps"]))
        except KeyError as e:
            raise ValueError(f"it lacks {e}") from e
        except TypeError as e:
            raise ValueError(str(e)) from e

        if len(plan.drivers) != MANAGERS or not stacks:
            raise ValueError(f"it needs {MANAGERS} drivers and a stack")
        if plan.links and "nft" in plan.drivers:
            raise ValueError(f"the nft driver cannot encrypt, which {plan.links[0]!r} needs")
        require_among("feature of a cluster", plan.features, CLUSTER_FEATURES)
        require_among("driver", plan.drivers, ["ebpf", "nft"])
        for stack in stacks:
            require_among("name of a stack", [stack.name], NAMES)
            require_among("feature of a stack", stack.features, FEATURES)
        for step in plan.steps:
            require_among("kind of step", [step.kind], KINDS)
            require_among("name of a stack", [step.stack] if step.stack else [], NAMES)
            require_among("node", [step.node or 0], range(WORKER + 1))
            require_among("setting of encryption", [step.how] if step.kind == ENCRYPT else [], ENCRYPT_MODES)
        return plan


def require_among(what: str, values: Iterable[object], valid: Collection[object]) -> None:
    for value in values:
        if value not in list(valid):
            raise ValueError(f"{value!r} is no {what}: there are {', '.join(map(str, valid))}")


def may_join(group: list[Step], step: Step) -> bool:
    """After a removal or a broken deploy beside another deploy, nobody could say which of them the user wants. The same holds for two settings
    of encryption, and an upgrade brings one."""
    def conflict(a: Step, b: Step) -> bool:
        kinds = {a.kind, b.kind}
        one_file = a.stack == b.stack and kinds <= set(CHANGE_THE_FILE) and bool(kinds & {"remove", "deploy broken"})
        one_setting = ENCRYPT in kinds and kinds <= {ENCRYPT, "upgrade"}
        return one_file or one_setting or KINDS[a.kind].alone or KINDS[b.kind].alone or (KINDS[a.kind].machines and KINDS[b.kind].machines)

    return len(group) < 3 and not any(conflict(other, step) for other in group)


def draw_stack(rnd: random.Random, name: str, features: list[str]) -> Stack:
    chosen = {f for f in features if rnd.random() < 0.7}
    chosen |= {NEEDS[f] for f in chosen if f in NEEDS}
    return Stack(name, tuple(f for f in FEATURES if f in chosen), rnd.randrange(12))


def able(stacks: list[Stack], kind: str) -> list[Stack]:
    return [s for s in stacks if not KINDS[kind].needs or any(map(s.has, KINDS[kind].needs))]


def draw_step(rnd: random.Random, kind: str, stack: Stack) -> Step:
    node, server = rnd.randrange(MANAGERS), rnd.choice([s for s in stack.replicas if s != "side"])
    replicated = rnd.choice(["web", "api", *stack.member_services[:1] * 2])
    store = rnd.choice([service for s in stack.stores for service in stack.services_of(s)] or [""])

    match kind:
        case "deploy":
            return Step(kind, stack.name, rnd.choice(["", server]), how=rnd.choice(["release", "release", "image", rnd.choice(SWITCHES)]))
        case "deploy broken":
            return Step(kind, stack.name, replicated, how=rnd.choice(BREAKAGES))
        case "name other data":
            single = rnd.choice([name for name in stack.stores if name != "kv"])
            return Step(kind, stack.name, single, how=rnd.choice(["other", "./other", "/srv/other"]))
        case "scale":
            return Step(kind, stack.name, rnd.choice(["web", "api"]), number=rnd.randint(2, 4))
        case "scale to 0 and back":
            return Step(kind, stack.name, rnd.choice([server, store or server]))
        case "skip a member":
            return Step(kind, stack.name, number=rnd.randint(1, 3))
        case "order":
            return Step(kind, stack.name, replicated, how=rnd.choice(["sick", "sick", "unready", "hang", "fail", "crash"]), number=rnd.randint(5, 20))
        case "outage":
            return Step(kind, stack.name, rnd.choice(["web", "api", server]), how=rnd.choice(["hang", "fail"]))
        case "move":
            return Step(kind, stack.name, store, node, rnd.choice(["", "", "", "cancelled"]))
        case "drain":
            return Step(kind, node=node, number=rnd.randint(5, 20))
        case "reboot":
            return Step(kind, node=node, how=rnd.choice(["by the leader", "by the leader", "by hand"]))
        case "stop a daemon" | "cut off":
            return Step(kind, node=node, number=rnd.choice([3, 12, 30]))
        case "power cut":
            return Step(kind, node=node, how=rnd.choice(["", "", "the disk comes late"]), number=rnd.choice([3, 30]))
        case "kill a daemon":
            return Step(kind, node=node)
        case "lose a name server":
            return Step(kind, how=rnd.choice(["first", "second"]), number=rnd.randint(5, 15))
        case "prune" | "back up" | "drill" | "restore everything":
            return Step(kind)
    return Step(kind, stack.name)


def draw_steps(rnd: random.Random, stacks: list[Stack], kinds: list[str]) -> Iterator[Step]:
    """A short step is drawn more often than a long one. A removed stack is soon deployed again."""
    older = rnd.sample(range(MANAGERS), MANAGERS) if "upgrade" in kinds else []
    kinds = [kind for kind in kinds if kind != "upgrade" and able(stacks, kind)]
    may_lose_rows = any(stack.has(feature) for stack in stacks for feature in KEPT_BY_THIS_RELEASE)
    for node in older:
        yield Step("upgrade", node=node)
        if node != older[-1] and not may_lose_rows and (choices := [kind for kind in kinds if KINDS[kind].older]):
            kind = rnd.choice(choices)
            yield draw_step(rnd, kind, rnd.choice(able(stacks, kind)))

    removed: list[Stack] = []
    saved = False
    while True:
        kind, = rnd.choices(kinds, [KINDS[k].seconds ** -0.3 for k in kinds])
        stack = rnd.choice(able(stacks, kind))
        if removed and rnd.random() < 0.5:
            kind, stack = rnd.choice([k for k in kinds if k in ("deploy", "deploy broken")]), removed.pop()
        if kind in NEED_A_BACKUP and not saved:
            yield Step("back up")
        if kind == "remove":
            removed.append(stack)
        saved = saved or kind in ("back up", *NEED_A_BACKUP)
        yield replace(draw_step(rnd, kind, stack), beside=round(rnd.uniform(0, 4), 1) if rnd.random() < 0.3 else None)


def add_link_steps(rnd: random.Random, steps: Iterable[Step], links: list[str], upgrades: bool) -> Iterator[Step]:
    """Gives the worker its share of the steps, and changes the setting of encryption once all nodes are upgraded."""
    older = MANAGERS * upgrades
    before_worker = rnd.randint(1, MANAGERS)  # The worker is upgraded while this many managers are not.
    mode = "auto"
    for step in steps:
        if step.kind == "upgrade":
            if NAT in links and older == before_worker:
                yield Step("upgrade", node=WORKER)
            older -= 1
        elif NAT in links and step.node is not None and rnd.random() < 1 / (MANAGERS + 1):
            step = replace(step, node=WORKER)
        yield step

        if links and not older and rnd.random() < (0.4 if mode == "never" else 0.2):
            mode = rnd.choice([other for other in ENCRYPT_MODES if other != mode])
            yield Step(ENCRYPT, how=mode, beside=round(rnd.uniform(0, 4), 1) if rnd.random() < 0.5 else None)


def draw(seed: int, minutes: float) -> Plan:
    """A longer plan of a seed begins with the shorter one. The links with their steps, and the peer, have generators of their own and shift no other draw."""
    rnd, of_links = random.Random(seed), random.Random(f"links {seed}")
    kinds = [kind for kind in KINDS if kind != ENCRYPT and (kind == "deploy" or rnd.random() < (0.25 if kind == "upgrade" else 0.5))]
    possible = [f for f in FEATURES if f != NEEDS_THIS_RELEASE or "upgrade" not in kinds]
    features = [f for f in possible if rnd.random() < (0.3 if NEEDS.get(f) == "members" else 0.6)]
    stacks = [draw_stack(rnd, name, features) for name in NAMES[:rnd.choice([1, 1, 2])]]
    cluster = tuple(f for f in SETTINGS if rnd.random() < 0.4)
    drivers = tuple(rnd.sample(["ebpf", "ebpf", "nft"], MANAGERS))
    links = [link for link, share in LINKS.items() if of_links.random() < share]
    if links:
        drivers = ("ebpf",) * MANAGERS
    peer = [PEER] if random.Random(f"vpn {seed}").random() < PEER_SHARE else []

    steps, left = [], 60 * minutes - START_AND_END_S
    for step in add_link_steps(of_links, draw_steps(rnd, stacks, kinds), links, "upgrade" in kinds):
        if left <= 0 and step.kind != "upgrade":
            break
        steps.append(step)
        left -= KINDS[step.kind].seconds
    return Plan(seed, (*cluster, *links, *peer), drivers, tuple(stacks), tuple(steps))
