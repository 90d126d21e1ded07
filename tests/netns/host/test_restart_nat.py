# SPDX-License-Identifier: GPL-2.0-or-later
"""What tasks send to the outside while their daemon starts again."""
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from machines import DRIVERS, Network, Task
from meshlab import wait_for

CLIENT = "203.0.113.9"


def send_until(task: Task, stop: threading.Event) -> None:
    """Each datagram has a new socket, so each is translated by the rules of that moment."""
    while not stop.wait(0.001):
        with task.connected(CLIENT, 9, udp=True) as s:
            s.send(b"x")


@pytest.mark.parametrize("driver", DRIVERS)
def test_nothing_leaves_untranslated_during_a_restart(network: Network, driver: str) -> None:
    n1, router, client = network.lan(nodes=1)
    cluster = network.cluster({n1: "192.0.2.11"}, driver=driver)
    cluster.overlay("net")
    task = cluster.service("web", n1, "--network", "net")
    task.wait_answer(CLIENT, client.serve(9000))
    router.nft("""table ip seen { counter translated {}; counter bare {}; chain in { type filter hook prerouting priority -300;
        udp dport 9 ip saddr 192.0.2.11 counter name translated; udp dport 9 ip saddr != 192.0.2.11 counter name bare; }; }""")

    stop = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        sending = pool.submit(send_until, task, stop)
        try:
            for _ in range(2):
                before = n1.log().count("taken over from before tasks=1")
                n1.stop()
                n1.start(driver=driver)
                wait_for(lambda: n1.log().count("taken over from before tasks=1") > before, 30, "the daemon to take over")
        finally:
            stop.set()
        sending.result()
    assert "packets 0 " not in router.nft("list counter ip seen translated")
    assert "packets 0 " in router.nft("list counter ip seen bare")
