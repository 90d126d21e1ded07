# SPDX-License-Identifier: GPL-2.0-or-later
"""Property 4, advice: the user runs the commands that `why` prints, from the top."""
import re
import shlex
from typing import Any

from .steps.releases import send_file
from .world import World

ONLY_LOOKS = re.compile(r"meshctl (why|doctor|drops|logs|\w+ (logs|ls|ps|inspect))\b")


def filled_in(w: World, command: str) -> str | None:
    """Returns None if the command changes nothing, or has a word in capitals that the user could not fill in."""
    command = re.sub(r"(volume backup .*) FILE", rf"\1 /srv/saved-{len(w.user.transcript)}.tar", command)
    return None if re.search(r"\b[A-Z]{3,}\b", command) or ONLY_LOOKS.match(command) else command


def run_command(w: World, command: str) -> None:
    where = re.search(r"# on (\S+)", command)
    node = w.site.named(where[1]) if where else None
    program, *args = shlex.split(command, comments=True)
    if program == "meshctl" and "&&" in args:
        first, _, rest = command.partition(" && ")
        if w.user.type(*shlex.split(first)[1:], at=node).status == 0:
            run_command(w, rest)
    elif program == "meshctl":
        w.user.type(*args, at=node)
    elif node and program != "systemctl":
        w.user.note(command)
        node.shell(command)


def commands_of(w: World, findings: list[Any]) -> list[str]:
    return list(dict.fromkeys(ready for f in findings for command in f.get("Commands") or [] if (ready := filled_in(w, command))))


def follow_commands(w: World, findings: list[Any]) -> bool:
    """Returns whether `why` has printed a command."""
    commands = commands_of(w, findings)
    for command in commands:
        w.user.note("as `why` advises:")
        run_command(w, command)
    return bool(commands)


def take_mistakes_out(w: World, deploy: bool) -> None:
    """Without a command of `why`, the user deploys the corrected files."""
    for project in w.projects.values():
        if project.edits.broken:
            project.edits.broken.clear()
            w.user.note(f"edit {project.directory}/stack.yml: nothing is broken")
            if deploy and project.deployed:
                send_file(w, project)
