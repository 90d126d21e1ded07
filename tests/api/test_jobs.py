# SPDX-License-Identifier: GPL-2.0-or-later
"""Jobs that run by the clock."""
import time
from pathlib import Path
from typing import Callable

from docker_client import needs_client
from meshlab import IMAGE, ROOT, Lab, wait_for


@needs_client(23)
def test_jobs_by_the_clock(lab):
    """The example of the docs, deployed by docker's client: nothing runs before its time, unless asked."""
    example = Path(ROOT, "docs", "examples", "jobs.yml").read_text(encoding="utf-8")
    if time.gmtime().tm_hour in (23, 0, 1, 2):  # a job of the example could be due during the test
        example = example.replace("30 3 * * *", "30 15 * * *").replace("@weekly", "0 12 * * 0")
    lab.run(["docker", "stack", "deploy", "-c", "-", "j"], stdin=example, env={**lab._env(1), "IMAGE": IMAGE})
    ls = lambda: lab.meshctl(1, "service", "ls", "--format", "{{.Name}} {{.Replicas}}").stdout
    wait_for(lambda: ls().count(", next 20") == 2, what="the times of both jobs")
    assert not lab.tasks("j_dump") and not lab.tasks("j_clean")
    assert lab.get(1, "/services/j_dump")["JobStatus"]["NextExecution"][14:] == "30:00Z"
    assert "Next Run:" in lab.meshctl(1, "service", "inspect", "--pretty", "j_dump").stdout
    for runs in (1, 2):
        lab.meshctl(1, "service", "update", "-q", "--force", "j_dump")
        assert [t["Status"]["State"] for t in lab.tasks("j_dump")] == ["complete"] * runs, "the history has each run"
    assert "next run: " in lab.meshctl(1, "service", "create", "--name", "m", "--mode", "global-job", "--label", "mesh.cron=* * * * *", IMAGE,
                                       "true").stdout
    for args, text in [(["--label", "mesh.cron=0 0 30 2 *"], "never comes"),
                       (["--label", "mesh.cron=@daily", "--label", "mesh.cron.zone=Mars"], "'Mars' is unknown"),
                       (["--label", "mesh.cron.overlap=skip"], "means nothing without mesh.cron")]:
        assert text in lab.docker(1, "service", "create", "-d", "--mode", "replicated-job", *args, IMAGE, rc=1).stderr
    assert "needs a job" in lab.docker(1, "service", "create", "-d", "--label", "mesh.cron=@daily", IMAGE, rc=1).stderr


def test_a_time_limit_ends_a_job(lab: Lab) -> None:
    def create(name: str, limit: str, *command: str) -> None:
        lab.meshctl(1, "service", "create", "-d", "--name", name, "--mode", "replicated-job", "--restart-condition", "none",
                    "--label", f"mesh.job.timeout={limit}", IMAGE, *command)

    def ended(name: str, state: str) -> list[dict[str, str]]:
        return [t["Status"] for t in lab.tasks(name) if t["Status"]["State"] == state]

    create("hangs", "1s", "sh", "-c", "trap 'exit 0' TERM; sleep 9999 & wait")
    create("quick", "1h", "true")
    status, = wait_for(lambda: ended("hangs", "failed"), what="the limit")
    assert status["Err"] == "stopped at its time limit of 1s"
    assert "time limit of 1s" in lab.meshctl(1, "why", "hangs", rc=1).stdout
    wait_for(lambda: ended("quick", "complete"), what="the other job")

    for mode, limit, text in [("replicated", "1h", "needs a job"), ("global-job", "0s", "at least 1s")]:
        assert text in lab.meshctl(1, "service", "create", "-d", "--mode", mode, "--label", f"mesh.job.timeout={limit}", IMAGE, rc=1).stderr


def test_a_time_limit_outlasts_the_daemon(fresh_lab: Callable[..., Lab]) -> None:
    lab = fresh_lab(nodes=1, plane="nft")
    lab.meshctl(1, "service", "create", "-d", "--name", "hangs", "--mode", "replicated-job", "--restart-condition", "none",
                "--stop-signal", "KILL", "--label", "mesh.job.timeout=8s", IMAGE, "sleep", "9999")
    wait_for(lambda: lab.running("hangs"), what="the job")
    lab.verb("stop", 1)
    lab.verb("start", 1)
    lab.wait_nodes()
    wait_for(lambda: "time limit of 8s" in str(lab.tasks("hangs")), 30, "the limit")
