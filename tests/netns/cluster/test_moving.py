# SPDX-License-Identifier: GPL-2.0-or-later
"""Machines get other addresses, as by DHCP. The cluster follows without any command."""
from meshlab import IMAGE, wait_for
from test_managers import config, leader, others, reachable


def move(lab, k, by=100):
    old = lab.addr(k)
    subnet, host = old.rsplit(".", 1)
    lab.rows[k]["address"] = f"{subnet}.{int(host) + by}"
    lab.node_exec(k, "ip", "-batch", "-", stdin=f"addr del {old}/24 dev eth0\naddr add {lab.addr(k)}/24 dev eth0\n")


def wait_found(lab, via):
    def found():
        for n in lab.get(via, "/nodes"):
            addr = lab.addr(int(n["Description"]["Hostname"][1:]))
            assert (n["Status"]["State"], n["Status"]["Addr"]) == ("ready", addr), n["Status"]
            assert "ManagerStatus" not in n or n["ManagerStatus"]["Addr"] == f"{addr}:2377", n["ManagerStatus"]
        return True
    wait_for(found, 30, "all nodes at their addresses")


def wait_tunnels(lab):
    """Each node passes clients on to the tasks of all nodes."""
    for k in lab.nodes:
        hosts = lambda: {lab.fields(f"http://{lab.addr(k)}:8080/", m=2)["host"] for _ in range(12)}
        wait_for(lambda: len(hosts()) == len(lab.nodes), 30, f"all tasks to answer through n{k}")


def test_managers_with_other_addresses(fresh_lab):
    """The leader moves while it runs, one follower too, and the other one while its daemon is stopped."""
    l = fresh_lab(managers=3, plane="n2=nft")
    l.create("--name", "web", "--mode", "global", "-p", "8080:8000", IMAGE, n=3)
    first = leader(l)
    runs, stopped = others(l, first)
    for k in runs, first:
        move(l, k)
        wait_found(l, k)
    wait_found(l, stopped)
    l.verb("stop", stopped)
    move(l, stopped)
    l.verb("start", stopped)
    wait_found(l, stopped)
    wait_for(lambda: len(reachable(l, 1)) == 3, 20, "all to be reachable")
    for k in l.nodes:
        config(l, k, f"through{k}")
    wait_tunnels(l)


def test_the_only_manager_has_another_address(fresh_lab):
    """Nobody else can tell its worker. It listens on its address alone, and returns to the first one while both daemons are off."""
    l = fresh_lab(nodes=2, init=False, images=False)
    l.meshctl(1, "swarm", "init", "--listen-addr", l.addr(1), "--data-path-addr", "eth0")
    l.meshctl(2, "swarm", "join", "--token", l.get(1, "/swarm")["JoinTokens"]["Worker"], l.addr(1))
    wait_for(lambda: all(n["Description"].get("Hostname") for n in l.get(1, "/nodes")), 20, "the nodes' descriptions")
    told = lambda: [m["Addr"] for m in l.get(2, "/info")["Swarm"]["RemoteManagers"]] == [f"{l.addr(1)}:2377"]
    move(l, 1)
    wait_for(told, 30, "n2 to follow")
    l.verb("stop", 1, 2)
    move(l, 1, -100)
    l.verb("start", 1, 2)
    wait_for(told, 30, "n2 to follow again")
    move(l, 2)
    wait_found(l, 1)
