# SPDX-License-Identifier: GPL-2.0-or-later
"""The lint that leaves sleeping and starting programs to one file of cli/ each, and the stops of tasks to the gate."""
import includes
import pytest


@pytest.mark.parametrize("source", ["sleep(1);", "for (;; usleep(5))", "clock_nanosleep(c, 0, &t, NULL);", "(void)poll(NULL, 0, ms);",
                                    "poll(fds,\n0, 5);", "select(0, NULL, NULL, NULL, &t);", "pid = fork();", 'popen("ls", "r");',
                                    "system(line);", "execvp(a[0], a);", "posix_spawnp(&pid);", "spawn_run(&s, -1);", "syscall(SYS_clone3, &a);",
                                    "sys_clone(SIGCHLD);", "if (c == '\"') fork(); puts(\"\");"])
def test_a_second_mechanism_is_refused(source: str) -> None:
    assert len(includes.second_mechanisms("cli/swarm/node.c", source)) == 1


@pytest.mark.parametrize("source", ["poller_sleep(&p);", "program_fork(f, NULL);", "poll(fds, 2, -1);", 'puts("the system (all)");',
                                    "/* It does\n not fork(). */", "s->pause(s);"])
def test_other_code_passes(source: str) -> None:
    assert not includes.second_mechanisms("cli/swarm/node.c", source)


def test_an_owner_has_only_its_own_calls() -> None:
    found, = includes.second_mechanisms("cli/core/program.c", "fork(); /*\n*/\nsleep(1);")
    assert found.startswith("cli/core/program.c:3: ")


@pytest.mark.parametrize("source", ["t->desired_state = MD_TASK_SHUTDOWN;", "edit(t)->desired_state=state;", "t->desired_state++;",
                                    "t->desired_state =\nover ? MD_TASK_REMOVE : MD_TASK_READY;"])
def test_a_stop_beside_the_gate_is_refused(source: str) -> None:
    assert len(includes.stops_beside_the_gate("control/features/pools/drain.c", source)) == 1
    assert not includes.stops_beside_the_gate(includes.GATE, source)


def test_a_task_may_be_started_anywhere() -> None:
    source = "if (t->desired_state == MD_TASK_SHUTDOWN) u->desired_state = MD_TASK_RUNNING;"
    assert not includes.stops_beside_the_gate("control/features/pools/drain.c", source)
