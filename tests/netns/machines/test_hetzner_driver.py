# SPDX-License-Identifier: GPL-2.0-or-later
"""mesh-machine-hetzner with Debian's hcloud, against support/mock_hetzner.py on the loopback of a namespace without links."""
import pytest

from cloud import CLUSTER, KEY, LOST, PASS, REFUSED, SECRET, UNKNOWN
from machines import Network
from mock_hetzner import Hetzner

OURS = {"mesh.cluster": CLUSTER}
ANYONE = ["0.0.0.0/0", "::/0"]
long = pytest.mark.long


@pytest.fixture
def cloud(network: Network) -> Hetzner:
    return Hetzner(network.machine("client"))


def opened(cloud: Hetzner) -> dict[str, list[str]]:
    [firewall] = cloud.all["firewalls"]
    return {f"{r['port'] or ''}/{r['protocol']}": r["source_ips"] for r in firewall["rules"]}


def test_create_list_remove(cloud: Hetzner) -> None:
    cloud.env["HCLOUD_DEBUG"] = "1"
    made = cloud.create("a", Pool="web", Token="1" * 32)
    [server] = cloud.servers
    assert made == {"ID": str(server["id"]), "Name": "a", "Cluster": CLUSTER, "Pool": "web", "Token": "1" * 32, "State": "running",
                    "Address": "203.0.113.2", "PrivateAddress": "172.16.0.2", "User": "root"}
    assert opened(cloud) == {"22/tcp": ANYONE, "80/tcp": ANYONE, "443/tcp": ANYONE, "/icmp": ANYONE}
    assert server["request"]["firewalls"] == [{"firewall": cloud.all["firewalls"][0]["id"]}]
    assert cloud.create("a") == made
    cloud.operations.clear()
    assert cloud.call("list") == {"Machines": [made]}
    assert cloud.call("list", Cluster="other") == {"Machines": []}
    assert cloud.call("remove") == {}
    assert cloud.operations == ["GET /servers"] * 3, "a list costs one request, and nothing shared goes while a server is left"
    assert "without the label" in cloud.call("remove", rc=REFUSED, Cluster="other", ID=made["ID"])
    assert server["status"] == "running"
    for _ in range(2):
        assert cloud.call("remove", ID=made["ID"]) == {} and cloud.left() == ["networks", "firewalls"]
    cloud.faults["DELETE /firewalls/ID"] = ["resource_in_use"]
    assert cloud.call("remove") == {} and not cloud.left()


def test_mistakes_reach_no_provider(cloud: Hetzner) -> None:
    for option, value, text in [("size", "1", "the options are image, location"), ("type", "$(id)", "as in type=cx23"), ("type", "cx23\n", "invalid"),
                                ("ports", "80,", "invalid"), ("ports", "70000", "no range"), ("ports", "4000-5000/udp", "4789/udp is a port of the cluster"),
                                ("ssh-from", "me", "203.0.113.7/32"), ("token", SECRET, "unknown option")]:
        assert text in cloud.call("list", {option: value}, REFUSED, Describe=True)
    assert "invalid Name" in cloud.create("a,b=c", rc=REFUSED)
    assert "invalid Cluster" in cloud.call("remove", rc=REFUSED, Cluster="")
    assert "invalid ID" in cloud.call("remove", rc=REFUSED, ID="")
    (cloud.home / "bin/hcloud").unlink()
    for tool in "mktemp", "rm":
        (cloud.home / "bin" / tool).symlink_to(f"/usr/bin/{tool}")
    cloud.env["PATH"] = f"{cloud.home}/bin"
    assert "apt install hcloud-cli" in cloud.create("a", rc=REFUSED)
    assert not cloud.operations


def test_a_list_is_whole_or_an_error(cloud: Hetzner) -> None:
    for k in range(60):
        cloud.add("servers", name=f"s{k}", labels=OURS, status="running")
    cloud.after_list = [lambda: cloud.servers.pop(0)]
    cloud.faults["GET /servers"] = [PASS, PASS, "rate_limit_exceeded", "bad_gateway"]
    assert [m["ID"] for m in cloud.call("list")["Machines"]] == [str(s["id"]) for s in cloud.servers]
    cloud.faults["GET /servers"] = [PASS, "forbidden"]
    assert "forbidden" in cloud.call("list", rc=REFUSED)


@long
def test_credentials(cloud: Hetzner) -> None:
    for token, text in ("x" * 64, "unauthorized"), (SECRET + "\r", "invalid"), ("", "HCLOUD_TOKEN"):
        cloud.env["HCLOUD_TOKEN"] = token
        assert text in cloud.create("a", rc=REFUSED)
    (cloud.home / "cli.toml").write_text(f'active_context = "p"\n[[contexts]]\nname = "p"\ntoken = "{SECRET}"\n')
    cloud.env["HCLOUD_CONFIG"] = f"{cloud.home}/cli.toml"
    assert cloud.call("list") == {"Machines": []}


@long
def test_types_images_and_locations(cloud: Hetzner) -> None:
    options = {"type": "cax11", "image": "debian-13"}
    assert cloud.call("list", options, Describe=True) == {
        "Distribution": "debian 13", "PrivateRanges": [],
        "Machines": [], "Size": {"CPUs": 2, "MemoryBytes": 4 << 30, "Architecture": "aarch64"}, "Options": {**options, "location": "nbg1"}}
    for option, value, text in [("type", "cx11", "no server type"), ("location", "ash", "ash has no server type cx23"), ("location", "moon", "no location"),
                                ("image", "debian-3", "no image"), ("network", "mine", "not found")]:
        assert text in cloud.create("a", {option: value}, REFUSED)
    assert not cloud.left()
    cloud.create("a", {"type": "cax11"})
    assert "cannot reach ash" in cloud.create("b", {"type": "cpx21", "location": "ash"}, REFUSED)


@long
def test_concurrent_creates(cloud: Hetzner) -> None:
    a, again, b = cloud.race(["a", "a", "b"], "POST /ssh_keys", "POST /networks", "POST /networks/ID/actions/add_subnet", "POST /firewalls", "POST /servers")
    assert a == again != b
    assert cloud.left() == ["servers"] * 2 + ["primary_ips"] * 4 + ["networks", "firewalls", "ssh_keys"]
    cloud.call("remove", ID=a["ID"])
    assert cloud.all["ssh_keys"], "b has the same key"


@long
def test_lost_answers_and_a_list_that_lags(cloud: Hetzner) -> None:
    for path in "ssh_keys", "networks", "networks/ID/actions/add_subnet", "firewalls", "servers":
        cloud.faults[f"POST /{path}"] = ["rate_limit_exceeded", LOST]
    made = cloud.create("a")
    cloud.lag = 4
    assert cloud.create("a") == made and len(cloud.servers) == 1
    cloud.faults["DELETE /servers/ID"] = ["protected", "locked", LOST]
    assert "protected" in cloud.call("remove", rc=UNKNOWN, ID=made["ID"])
    cloud.call("remove", ID=made["ID"])
    assert not cloud.servers and not any(cloud.faults.values())


@long
@pytest.mark.parametrize("code", ["resource_limit_exceeded", "resource_unavailable"])
def test_a_refusal_leaves_nothing(cloud: Hetzner, code: str) -> None:
    cloud.faults["POST /servers"] = [code]
    assert code in cloud.create("a", rc=REFUSED) and not cloud.all["ssh_keys"]
    cloud.call("remove")
    assert not cloud.left()


@long
def test_an_error_after_the_request_is_no_refusal(cloud: Hetzner) -> None:
    cloud.faults["POST /servers"] = [LOST, "resource_limit_exceeded"]
    cloud.lag = 2
    cloud.create("a", rc=UNKNOWN)
    cloud.lag, cloud.action_error = 0, "resource_unavailable"
    assert "resource_unavailable" in cloud.create("b", rc=UNKNOWN)
    assert [m["Name"] for m in cloud.call("list")["Machines"]] == ["a", "b"]


@long
def test_a_bad_gateway_may_hide_a_server(cloud: Hetzner) -> None:
    cloud.faults["POST /servers"] = ["bad_gateway", "resource_limit_exceeded"]
    assert "resource_limit_exceeded" in cloud.create("a", rc=UNKNOWN)


def test_a_repeat_finishes_the_actions_that_failed(cloud: Hetzner) -> None:
    cloud.next_actions_fail = True
    assert "action_failed" in cloud.create("a", rc=UNKNOWN)
    [server] = cloud.servers
    server["created"] = "2020-01-01T00:00:00+00:00"
    cloud.operations.clear()
    assert cloud.create("a")["PrivateAddress"] == "172.16.0.2"
    assert [o.split("/")[-1] for o in cloud.operations if o.startswith("POST")] == ["apply_to_resources", "attach_to_network", "poweron"]


@long
def test_states(cloud: Hetzner) -> None:
    made = cloud.create("a")
    [server] = cloud.servers
    attached = server["private_net"]
    server.update(status="off", private_net=[])
    cloud.after_list = [lambda: None, lambda: server.update(status="running"), lambda: server.update(private_net=attached)]
    assert cloud.create("a", ID=made["ID"]) == made
    server.update(status="off", created="2020-01-01T00:00:00+00:00")
    assert "is stopped" in cloud.create("a", rc=UNKNOWN, ID=made["ID"])
    server.update(status="deleting")
    cloud.after_list = [lambda: cloud.drop(server)]
    assert cloud.create("a", Token="2" * 32)["ID"] != made["ID"]


@long
def test_what_others_own_stays(cloud: Hetzner) -> None:
    cloud.add("ssh_keys", name="laptop", public_key=KEY + " me@laptop\n")
    cloud.add("networks", name="my net", ip_range="10.9.0.0/16", subnets=[{"network_zone": "eu-central", "ip_range": "10.9.0.0/24"}], servers=[])
    other = cloud.add("servers", name="a", status="running")
    assert "has a server a without the label" in cloud.create("a", rc=REFUSED)
    cloud.call("remove", rc=REFUSED, ID=str(other["id"]))
    made = cloud.create("b", {"network": "my net"})
    assert made["PrivateAddress"] == "10.9.0.2"
    cloud.get("networks", f"mesh-{CLUSTER}")["servers"].append(other["id"])
    cloud.call("remove", ID=made["ID"])
    cloud.call("remove")
    assert cloud.left() == ["servers", "networks", "networks", "ssh_keys"] and other["status"] == "running"


def test_later_machines_open_only_what_they_name(cloud: Hetzner) -> None:
    cloud.create("a", {"ssh-from": "198.51.100.0/24", "ports": "none"})
    cloud.create("b", {"ports": "8000-8099,53/udp"})
    assert opened(cloud) == {"22/tcp": ["198.51.100.0/24"], "8000-8099/tcp": ANYONE, "53/udp": ANYONE, "/icmp": ANYONE}
