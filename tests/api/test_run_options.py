# SPDX-License-Identifier: GPL-2.0-or-later
"""Options of docker run take effect as in the engine, and inspect shows what was asked for."""
import json

import pytest

from docker_client import aliases_shown
from meshlab import IMAGE, wait_for

SLEEP = ("--stop-signal", "KILL", IMAGE, "sleep", "1000")


@pytest.fixture
def docker(alone):
    yield lambda *args, **kw: alone.docker(1, *args, **kw)


def field(docker, name, path):
    return json.loads(docker("inspect", "-f", "{{json %s}}" % path, name).stdout)


def shell(docker, script, *flags, **kw):
    return docker("run", "--rm", *flags, IMAGE, "sh", "-c", script, **kw).stdout


def test_exposed_ports_count_everywhere(docker):
    docker("run", "-d", "--name", "db", "--expose", "5432", "-p", "9110:81", "-h", "inner", *SLEEP)
    assert {"5432/tcp", "81/tcp"} <= set(field(docker, "db", ".Config.ExposedPorts"))
    assert field(docker, "db", ".NetworkSettings.Ports")["5432/tcp"] is None
    assert "Config" not in field(docker, "db", ".HostConfig")
    assert "5432/tcp" in docker("ps", "--filter", "expose=5432", "--format", "{{.Ports}}").stdout
    assert docker("ps", "--filter", "publish=9110", "--format", "{{.Names}}").stdout == "db\n"
    assert docker("ps", "-q", "--filter", "publish=5432").stdout == ""
    docker("run", "-d", "--name", "app", "--link", "db", "-e", "DB_NAME=mine", *SLEEP)
    env = docker("exec", "app", "env").stdout.split()
    assert "DB_PORT_5432_TCP_PORT=5432" in env and "DB_NAME=mine" in env
    assert "\tdb inner\n" in docker("exec", "app", "cat", "/etc/hosts").stdout


def test_an_empty_entrypoint_is_none(docker):
    assert docker("run", "--name", "bare", "--entrypoint", "", IMAGE, "echo", "hi").stdout == "hi\n"
    assert [field(docker, "bare", f) for f in (".Path", ".Args", ".Config.Cmd", ".Config.AttachStdout")] == ["echo", ["hi"], ["echo", "hi"], True]


def test_mounts_show_their_modes(docker):
    docker("create", "--name", "modes", "-v", "/tmp:/a/:ro,z", "-v", "modes:/b", "-v", "/c", IMAGE)
    assert {m["Destination"]: m["Mode"] for m in field(docker, "modes", ".Mounts")} == {"/a": "ro,z", "/b": "z", "/c": ""}
    assert field(docker, "modes", ".Config.Volumes") == {"/c": {}}
    docker("rm", "-v", "modes")
    docker("volume", "rm", "modes")


def test_the_last_container_gives_a_volume(docker):
    for name in ("one", "two"):
        docker("run", "--name", name, "-v", "/data", IMAGE, "touch", f"/data/{name}")
    assert shell(docker, "ls /data", "-v", "/data", "--volumes-from", "one", "--volumes-from", "two") == "two\n"
    assert "two" not in shell(docker, "ls /data", "--tmpfs", "/data", "--volumes-from", "two")
    docker("rm", "-v", "one", "two")


def test_a_read_only_container_cannot_change_its_names(docker):
    script = "for f in hosts hostname resolv.conf; do touch /etc/$f 2>/dev/null && echo $f; done; true"
    assert shell(docker, script, "--read-only") == ""
    assert shell(docker, script).split() == ["hosts", "hostname", "resolv.conf"]


def test_cgroups_are_writable_on_request(docker):
    script = "grep -E ' /sys/fs/cgroup[a-z/]* cgroup' /proc/mounts | cut -d ' ' -f 4 | cut -c 1-2 | sort -u"
    assert shell(docker, script) == "ro\n"
    assert shell(docker, script, "--security-opt", "writable-cgroups=true") == "rw\n"


def test_the_period_of_a_quota_holds(docker):
    show = ("exec", "quota", "sh", "-c", "cd /sys/fs/cgroup; cat cpu.max 2>/dev/null || cat cpu/cpu.cfs_quota_us cpu/cpu.cfs_period_us")
    docker("run", "-d", "--name", "quota", "--cpu-quota", "10000", "--cpu-period", "30000", *SLEEP)
    assert docker(*show).stdout.split() == ["10000", "30000"]
    docker("update", "--cpu-quota", "20000", "quota")
    assert docker(*show).stdout.split() == ["20000", "30000"]
    assert "Requested CPUs are not available" in docker("update", "--cpuset-cpus", "8000", "quota", rc=1).stderr
    assert "Requested CPUs are not available" in docker("create", "--cpuset-cpus", "8000", IMAGE, rc=1).stderr


def test_name_servers_on_the_hosts_network(docker):
    text = shell(docker, "cat /etc/resolv.conf", "--network", "host", "--dns", "192.0.2.53", "--dns-search", "lab", "--dns-option", "timeout:3")
    assert text == "search lab\nnameserver 192.0.2.53\noptions timeout:3\n"


def test_users_and_their_homes(docker):
    assert shell(docker, "id -u; id -g", "--user", ":7777") == "0\n7777\n"
    assert shell(docker, "echo $HOME", "-e", "HOME=") == shell(docker, "echo $HOME")
    assert "must be in range" in docker("run", "--rm", "--user", "4294967295", IMAGE, "true", rc=125).stderr


def test_exit_codes_of_commands_that_cannot_run(docker):
    docker("run", "--rm", IMAGE, "/etc", rc=126)
    docker("run", "--rm", IMAGE, "nothing", rc=127)
    assert "not a device node" in docker("run", "--rm", "--device", "/etc/default:/dev/x", IMAGE, "true", rc=125).stderr


def test_a_failed_start_is_on_record(docker):
    docker("run", "-d", "--name", "first", "-p", "9111:80", *SLEEP)
    docker("run", "-d", "--name", "second", "-p", "9111:80", *SLEEP, rc=125)
    assert "port is already allocated" in field(docker, "second", ".State.Error")
    docker("rm", "-f", "first")
    docker("start", "second")
    assert field(docker, "second", ".State.Error") == ""


def test_all_files_of_a_log_outlive_a_restart(docker):
    docker("run", "--name", "talks", "--log-opt", "max-size=2k", "--log-opt", "max-file=30", IMAGE, "seq", "400")
    docker("start", "-a", "talks")
    assert docker("logs", "talks").stdout.split() == 2 * [str(i + 1) for i in range(400)]


def test_a_paused_container(docker):
    docker("run", "-d", "--name", "still", *SLEEP)
    docker("pause", "still")
    assert docker("info", "-f", "{{.ContainersRunning}} {{.ContainersPaused}} {{.ContainersStopped}}").stdout == "0 1 0\n"
    assert "try unpause instead" in docker("start", "still", rc=1).stderr


def test_top_shows_only_its_processes(docker):
    docker("run", "-d", "--name", "among", "--pid", "host", *SLEEP)
    pid = str(field(docker, "among", ".State.Pid"))
    assert [line.split()[1] for line in docker("top", "among").stdout.splitlines()] == ["PID", pid]
    assert docker("top", "among", "-o", "pid,args").stdout.split() == ["PID", "COMMAND", pid, "sleep", "1000"]
    assert docker("top", "among", "axo", "pid", "--sort=comm").stdout.split() == ["PID", pid]
    assert "PID field" in docker("top", "among", "-o", "args", rc=1).stderr
    assert "ps: " in docker("top", "among", "--nonsense", rc=1).stderr


def test_a_network_names_the_address_of_its_ports(alone, docker):
    assert "is no IPv4 address" in docker("network", "create", "-o", "com.docker.network.bridge.host_binding_ipv4=::1", "near", rc=1).stderr
    docker("network", "create", "-o", "com.docker.network.bridge.host_binding_ipv4=127.0.0.1", "near")
    docker("run", "-d", "--name", "web", "--network", "near", "-p", "9112:8000", IMAGE)
    wait_for(lambda: "version=1" in alone.curl("http://127.0.0.1:9112/", where=1, rc=None).stdout, what="an answer on the loopback")
    alone.curl(f"http://{alone.addr(1)}:9112/", rc=7)


def test_networks_of_a_container_that_does_not_run(docker):
    docker("network", "create", "blue")
    later = docker("create", "--name", "later", "--network", "blue", *SLEEP).stdout
    docker("network", "connect", "--alias", "new", "blue", "later")
    assert field(docker, "later", ".NetworkSettings.Networks.blue.Aliases") == aliases_shown(["new"], later)
    docker("network", "rm", "blue")
    assert "network blue not found" in docker("start", "later", rc=1).stderr
    docker("network", "create", "blue")
    docker("start", "later")
    assert "already exists" in docker("network", "connect", "blue", "later", rc=1).stderr
    assert "host network" in docker("network", "connect", "host", "later", rc=1).stderr
    docker("stop", "later")
    docker("network", "rm", "blue")
    docker("network", "disconnect", "blue", "later")
    docker("start", "later")
    assert "blue" not in field(docker, "later", ".NetworkSettings.Networks")


def test_kill_ends_the_restarts(docker):
    docker("run", "-d", "--name", "fails", "--restart", "always", IMAGE, "false")
    wait_for(lambda: field(docker, "fails", ".RestartCount") >= 4 and field(docker, "fails", ".State.Restarting"), what="a long delay")
    docker("kill", "fails")
    assert field(docker, "fails", ".State.Status") == "exited"


def test_files_go_to_the_working_directory_before_the_start(docker, tmp_path):
    (tmp_path / "given").write_text("here\n")
    docker("create", "--name", "job", "-w", "/new/dir", IMAGE, "cat", "given")
    docker("cp", str(tmp_path / "given"), "job:/new/dir/")
    assert docker("start", "-a", "job").stdout == "here\n"


def test_cp_does_not_open_what_a_mount_covers(docker, tmp_path):
    (tmp_path / "given").write_text("from the host\n")
    docker("run", "--name", "maker", IMAGE, "mkfifo", "/pipe")
    docker("commit", "maker", "with-pipe")
    docker("create", "--name", "covered", "-v", f"{tmp_path}/given:/pipe", "with-pipe")
    assert "from the host" in docker("cp", "covered:/pipe", "-").stdout
    docker("rm", "covered", "maker")
    docker("rmi", "with-pipe")


def test_ancestors_of_an_image(docker):
    docker("run", "--name", "first", IMAGE, "touch", "/new")
    docker("commit", "first", "child")
    docker("create", "--name", "second", "child")
    names = {i: docker("ps", "-a", "--filter", f"ancestor={i}", "--format", "{{.Names}}").stdout.split() for i in (IMAGE, "child")}
    assert names == {IMAGE: ["second", "first"], "child": ["second"]}
    docker("rm", "second")
    docker("rmi", "child")
