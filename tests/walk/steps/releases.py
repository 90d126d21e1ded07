# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps that change a stack's services."""
import json
import time
from collections.abc import Iterable

from ..plan import Step
from ..stacks import Stack
from ..traffic import describe
from ..user import Typed
from ..world import Project, Skipped, World

WAIT = "--wait-timeout", "40s"
FIRST_ANSWERS_S = 2


def send_file(w: World, project: Project, *wait: str) -> Typed:
    """A first deploy is repeated until the cluster has taken it, so that the walk knows which stacks exist."""
    stack, first = project.stack, not project.deployed
    command = "stack", "deploy", "-q", "-c", "stack.yml", stack.name
    w.write_file(project)
    if first:
        w.harm_stack(stack)
        project.deployed = True

    typed = w.user.type(*command, "--detach=false", *(wait or WAIT), directory=project.directory)
    if first and typed.status != 0 and not w.alone:
        w.user.insist(*command, directory=project.directory)
    return typed


def check_answers(w: World, project: Project, typed: Typed) -> None:
    """Properties 1 and 3: after a deploy that has succeeded, clients are answered, and by the code of that deploy."""
    since, stack = w.site.now(), project.stack
    time.sleep(FIRST_ANSWERS_S)
    wanted = {f"{name}/{project.edits.releases.get(name, 1)}" for name in stack.replicas}
    wanted.add(f"code/{project.edits.releases.get('app', 1)}")
    requests = [r for r in w.clients.requests if r.stack == stack and r.began > since]

    if failed := [r for r in requests if not r.answered]:
        w.report("truth", f"`{typed.command}` has ended with 0, but requests fail: {describe(failed)}", stack.name)
    if old := {word for r in requests if r.answered for word in r.text.split() if "/" in word} - wanted:
        w.report("data", f"`{typed.command}` has ended with 0, but {', '.join(sorted(old))} still answers", stack.name)


def deploy(w: World, project: Project) -> None:
    typed = send_file(w, project)
    if w.expect_success(typed, project.stack.name) and w.alone:
        check_answers(w, project, typed)


def deploy_changed(w: World, step: Step) -> None:
    project = w.project(step, deployed=False)
    edits = project.edits
    for name in [step.service] if step.service else project.stack.replicas:
        if step.how == "release":
            edits.releases[name] = edits.releases.get(name, 1) + 1
        elif step.how == "image":
            edits.images[name] = 3 - edits.images.get(name, 1)
    if step.how not in ("release", "image"):
        edits.switched ^= {step.how}

    w.user.note(f"edit {project.directory}/stack.yml: {step.how}" + f" of {step.service}" * bool(step.service))
    deploy(w, project)


def deploy_broken(w: World, step: Step) -> None:
    """The other replicas must go on serving, unless another step takes them too. The advice of `why` ends the trouble."""
    project = w.project(step, deployed=False)
    project.edits.broken[step.service] = step.how
    # Nothing tells members that fail their first check of readiness from standbys, so all of them are replaced.
    first_check = step.service.startswith("kv") and step.how == "never ready" and not project.stack.edited(project.edits).has("readiness")
    if first_check or not w.alone:
        w.harm(project.stack, project.stack.services_of("kv") if step.service.startswith("kv") else [step.service])

    w.user.note(f"edit {project.directory}/stack.yml: {step.service} is broken ({step.how})")
    typed = send_file(w, project, "--wait-timeout", "10s")
    if typed.status == 0 and w.alone:
        check_answers(w, project, typed)


def deploy_elsewhere(w: World, step: Step) -> None:
    project = w.project(step)
    project.directory = f"/srv/builds/{len(w.user.transcript)}"
    project.edits.releases["app"] = project.edits.releases.get("app", 1) + 1
    deploy(w, project)


def name_other_data(w: World, step: Step) -> None:
    """The deploy must stop before any change. The user then takes the edit back."""
    project = w.project(step)
    name = f"{step.stack}_{step.service}"
    before = w.user.read("service", "inspect", "--format", "{{json .Spec}}", name).output
    project.edits.sources[step.service] = step.how
    w.user.note(f"edit {project.directory}/stack.yml: {step.service} has its rows in {step.how}")
    typed = send_file(w, project)
    project.edits.sources.clear()

    if typed.status == 0 or w.user.read("service", "inspect", "--format", "{{json .Spec}}", name).output != before:
        w.report("data", f"`{typed.command}` has given {name} other data without a question: {typed.output.strip()[-600:]}", step.stack)


def deploy_second_stack(w: World, step: Step) -> None:
    """Staging is deployed from the directory of production, and must not get its folder."""
    project = w.project(step)
    file = {"services": {"files": project.stack.file(project.edits, w.site.ipv6)["services"]["files"]}}
    file["services"]["files"]["deploy"]["labels"] = {}
    (w.site.desk.folder / project.home[1:] / "staging.yml").write_text(json.dumps(file, indent=1))

    typed = w.user.type("stack", "deploy", "-q", "--detach=false", *WAIT, "-c", "staging.yml", "staging", directory=project.home)
    if any(row["Name"] == "staging" for row in w.user.table("stack", "ls")):
        w.report("data", f"`{typed.command}` has made a second stack on the folder of {step.stack}: {typed.output.strip()[-600:]}", step.stack)
        w.user.insist("stack", "rm", "staging")


def roll_back(w: World, step: Step) -> None:
    stack = w.project(step).stack
    if w.user.read("stack", "rollback", "--dry-run", stack.name).status != 0:
        raise Skipped
    w.expect_success(w.user.type("stack", "rollback", "-q", *WAIT, stack.name), stack.name)


def counts(stack: Stack, services: Iterable[str], replicas: int | None = None) -> list[str]:
    """The arguments of `service scale`. Without a number, they are those of the file."""
    return [f"{stack.name}_{name}={stack.replicas[name] if replicas is None else replicas}" for name in stack.with_pod(services)]


def scale(w: World, step: Step) -> None:
    stack = w.project(step).stack
    w.expect_success(w.user.type("service", "scale", *counts(stack, [step.service], step.number)), stack.name)


def scale_to_0_and_back(w: World, step: Step) -> None:
    stack = w.project(step).stack
    services = stack.member_services if step.service in stack.member_services else [step.service]
    w.harm(stack, services)

    w.expect_success(w.user.type("service", "scale", *counts(stack, services, 0)), stack.name)
    if not w.expect_success(w.user.type("service", "scale", *counts(stack, services)), stack.name) and w.projects[stack.name].deployed:
        w.user.insist("service", "scale", "-d", *counts(stack, services))


def skip_member(w: World, step: Step) -> None:
    """The cluster goes on without one member, and then gets it back with its rows."""
    stack = w.project(step).stack
    w.harm(stack, stack.member_services)

    commands: list[tuple[str, ...]]
    if stack.has("a service for each member"):
        name, = stack.full_names([stack.member_services[step.number - 1]])
        commands = [("scale", f"{name}=0"), ("scale", f"{name}=1")]
    else:
        names = stack.full_names(["kv", *["side"] * (stack.pod == "kv")])
        commands = [*(("update", "--replicas=2", f"--label-add=mesh.slots.skip={step.number}", name) for name in names),
                    *(("update", "--replicas=3", "--label-rm=mesh.slots.skip", name) for name in names)]
    for command in commands:
        w.expect_success(w.user.type("service", *command), stack.name)


def remove(w: World, step: Step) -> None:
    """The next deploy is made from the first directory, where the folders have their data."""
    project = w.project(step)
    w.harm_stack(project.stack)
    project.deployed, project.directory = False, project.home

    if not w.expect_success(w.user.type("stack", "rm", step.stack), step.stack):
        w.user.insist("stack", "rm", step.stack)
