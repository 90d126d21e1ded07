# SPDX-License-Identifier: GPL-2.0-or-later
"""Takes commands from the answers of `meshctl why` and `doctor`, fills their capitals in, and runs them in a lab."""
import itertools
import json
import re
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from machines import Machine
from meshlab import IMAGE, IMAGES, wait_for


def after(step: str) -> str:
    return "IMG sh -c " + shlex.quote(f"{step} && exec sleep 1000")


def calls(target: str) -> str:
    return f"IMG sh -c 'while :; do timeout 1 wget -q -O /dev/null http://{target}/; sleep 0.5; done'"


def named(host: str) -> str:
    return f"-l mesh.http.tls=off -l mesh.http.host={host}.test"


def filled(text: str, words: dict[str, str]) -> list[str]:
    for word, value in words.items():
        text = re.sub(rf"\b{word}\b", value, text)
    return shlex.split(text, comments=True)


def run(lab: Any, program: str, *argv: str) -> None:
    if program == "meshctl":
        lab.meshctl(1, *argv[:2], *(["-d"] if argv[0] == "service" else []), *argv[2:], stdin="y\n")
    elif program == "docker":
        lab.docker(1, *(f"unix://{lab.sock(1)}" if word.startswith("unix://") else word for word in argv))
    else:
        lab.node_exec(1, program, *argv)


def advised(lab: Any, name: str, cause: str, chosen: str = "") -> list[str]:
    def commands() -> list[str]:
        findings = lab.get(1, f"/_mesh/why?watch={cause == 'drops':d}&name={name}")["Findings"]
        found = [c for f in findings if f["Cause"] in cause.split("|") for c in f["Commands"] if chosen in c]
        assert found, findings
        return found

    return list(wait_for(commands, 45, "the advice", every=0.3))


def in_sentence(lab: Any, name: str, pattern: str) -> str:
    """Waits for a command that is a part of a sentence."""
    def found() -> str:
        out = lab.meshctl(1, "why", name, rc=None).stdout
        match = re.search(pattern, out)
        assert match, out
        return match[0]

    return str(wait_for(found, 45, pattern, every=0.5))


def wait_well(lab: Any, name: str, program: str = "") -> None:
    """A task that fails again runs for a moment too, so it must have come to that program."""
    def runs(task: Any) -> bool:
        status = task["Status"]
        return status["State"] == "running" and Path(f"/proc/{status['ContainerStatus']['PID']}/cmdline").read_text().startswith(program)

    def is_well() -> bool:
        answer = lab.get(1, f"/_mesh/why?watch=0&connect=1&name={name}")
        running, _, wanted = answer["Summary"].split()[:3]
        assert answer["Well"] and running == wanted != "0" and not [line for line in answer["Untried"] if "serve" in line], answer
        assert all(f["Cause"] == "updating" or "was replaced" in f["Text"] for f in answer["Findings"]), answer
        return all(runs(t) for t in lab.tasks(name) if t["DesiredState"] == "running")

    wait_for(is_well, 20, "the service to be well", every=0.3)


def create(lab: Any, name: str, *argv: str) -> None:
    lab.meshctl(1, "service", "create", "-d", "--no-resolve-image", "--restart-delay", "30s", "--stop-grace-period", "0s", "--name", name, *argv)


def start(lab: Any, name: str, line: str) -> None:
    create(lab, name, *filled(line, {"IMG": IMAGE}))


def obey(lab: Any, name: str, cause: str, chosen: str = "", /, **words: str) -> None:
    """Runs the advised commands that contain chosen."""
    for command in advised(lab, name, cause, chosen):
        for is_operator, step in itertools.groupby(filled(command, words), "&&".__eq__):
            if not is_operator:
                run(lab, *step)


def self_signed(folder: Path, name: str, age_days: int = 0) -> tuple[Path, Path]:
    chain, key = folder / "CHAIN.pem", folder / "KEY.pem"
    clock = {"LD_PRELOAD": str(next(Path("/usr/lib").glob("*/faketime/libfaketime.so.1"))), "FAKETIME": f"-{age_days}d"}
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test", "-days", "365",
                    "-addext", f"subjectAltName={name}", "-keyout", key, "-out", chain], check=True, capture_output=True, env=clock)
    return chain, key


def variant(lab: Any, folder: Path, to: str, *config: str, app: bytes = b"") -> None:
    """Writes the demo image with these flags of `umoci config`, and with a program /app."""
    layout = f"{folder}/oci:1"
    (folder / "app").write_bytes(app)
    (folder / "app").chmod(0o755)
    lab.run(["skopeo", "copy", "-q", f"docker-archive:{IMAGES}:{IMAGE}", f"oci:{layout}"])
    lab.run(["tar", "-C", str(folder), "-cf", f"{folder}/layer.tar", "app"])
    lab.run(["umoci", "raw", "add-layer", "--image", layout, f"{folder}/layer.tar"])
    lab.run(["umoci", "config", "--image", layout, *config])
    lab.node_exec(1, "skopeo", "copy", "-q", "--dest-tls-verify=false", f"oci:{layout}", to)


def doctor_finds(manager: Machine, text: str, *flags: str) -> list[dict[str, str]]:
    """Returns the findings of `meshctl doctor` that contain text. All nodes must have answered."""
    found = [json.loads(line) for line in manager.meshctl("doctor", "--format", "json", *flags, rc=None).stdout.splitlines()]
    assert found and not [f for f in found if re.match("did not answer|its data plane is starting", f["Text"])], found
    return [f for f in found if text in f["Text"]]


@contextmanager
def remedy(manager: Machine, text: str) -> Iterator[str]:
    """Waits for a finding of the doctor, yields its remedy, and waits for the finding to go."""
    def gone() -> bool:
        left = doctor_finds(manager, text)
        assert not left, left
        return True

    finding = wait_for(lambda: doctor_finds(manager, text), 30, text, every=0.5)[0]
    yield finding["Mend"] or finding["Text"]
    wait_for(gone, 30, "the finding to go", every=0.5)


def run_from(m: Machine, sentence: str, pattern: str, **words: str) -> str:
    """Runs on m each command in the sentence that matches the pattern. Returns their output."""
    commands = [filled(command, words) for command in re.findall(pattern, sentence)]
    assert commands, sentence
    clients = {"meshctl": m.meshctl, "docker": m.docker}
    return "".join((clients[c[0]](*c[1:], stdin="y\n") if c[0] in clients else m.run(*c)).stdout for c in commands)
