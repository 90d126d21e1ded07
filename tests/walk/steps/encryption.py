# SPDX-License-Identifier: GPL-2.0-or-later
"""The step that changes the setting of encryption, and the moments from which property 6 holds."""
import re

from meshlab import wait_for

from ..plan import KINDS, Step
from ..world import World

SWITCHED = re.compile(r"all|\d+ of \d+")  # In a plan with links, each node has a pair that needs encryption.


def wait_switched(w: World, seconds: float) -> None:
    """Encryption is promised once `node ls` shows it for every node."""
    def all_have() -> bool:
        cells = w.user.read("node", "ls", "--format", "{{.Encrypted}}").output.splitlines()
        assert len(cells) == len(w.site.nodes) and all(map(SWITCHED.fullmatch, cells)), cells
        return True

    if w.plan.links:
        wait_for(all_have, seconds, "all pairs to be encrypted that should be", every=0.5)
        w.secrecy.promise(True)


def change(w: World, step: Step) -> None:
    """The command waits only for the nodes that are up, and one that another step takes away may make it fail."""
    if step.how == "never":
        w.secrecy.promise(False)

    command = "swarm", "update", f"--encrypt={step.how}"
    if not w.expect_success(w.user.type(*command)):
        w.user.insist(*command)

    if step.how == "never":
        return
    if any(KINDS[other.kind].machines for other in w.group):
        wait_switched(w, 60)
    else:
        w.secrecy.promise(True)


def after_restore(w: World) -> None:
    """The setting is that of the backup, which the walk does not always know."""
    if "Encryption Between Nodes: never" not in w.user.insist("info").output:
        wait_switched(w, 20)
