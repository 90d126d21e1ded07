# SPDX-License-Identifier: GPL-2.0-or-later
"""The namespaces, devices and rules by which Docker Swarm carries packets, without Docker.

The files that are named here are those of github.com/moby/libnetwork at 3797618f. Many kernels for virtual machines lack IPVS, so DNAT
stands for it. The model leaves out rules that come after the one that accepts a packet."""
from machines import Machine
from sites import FRONT, N1, N2, PORT, PUBLISHED, TASK, VIP, Site, Way, iptables

GATEWAY, INGRESS_SANDBOX = "172.18.0.1", "172.18.0.2"
INGRESS_BALANCER, PUBLISHED_TASK = "10.0.0.2", "10.0.0.12"
VIRTUAL_IP, BALANCER, CALLER, CALLED = "10.0.1.3", "10.0.1.4", "10.0.1.11", "10.0.1.12"


def for_ports(*rules: str) -> list[str]:
    return [rule.format(port=port, protocol=protocol) for port, protocol in PUBLISHED for rule in rules]


def mac(address: str) -> str:
    return "02:42" + "".join(f":{int(part):02x}" for part in address.split("."))


def overlay(s: Site, vni: int, on_n1: dict[str, Machine], on_n2: dict[str, Machine]) -> None:
    """On each node a namespace has a bridge and a VXLAN device, which answers ARP (drivers/overlay/ov_utils.go and ov_network.go)."""
    for node, members, far_node, far_members in (s.n1, on_n1, N2, on_n2), (s.n2, on_n2, N1, on_n1):
        space = s.network.switch(f"{node.name}o{vni}")
        node.ip(f"link add vx0 mtu 1450 type vxlan id {vni} dstport 4789 proxy", f"link set vx0 netns {s.network.name}-{space.name}")
        space.ip("link set vx0 master br0 up", *(f"neigh add {a} lladdr {mac(a)} dev vx0 nud permanent" for a in far_members))
        for address in far_members:
            space.run("bridge", "fdb", "add", mac(address), "dev", "vx0", "dst", far_node, "self", "permanent")
        for address, member in members.items():
            s.network.plug(member, "eth0", f"{address}/24", space, 1450)
            member.ip(f"link set eth0 address {mac(address)}")


def engine_rules(node: Machine) -> None:
    """Every node has these rules, and so tracks the tunnels' packets too (programIngress in service_linux.go, drivers/bridge/setup_ip_tables.go)."""
    iptables(node, nat=[":DOCKER -", ":DOCKER-INGRESS -",
                        *(f"-A {hook} -m addrtype --dst-type LOCAL -j {chain}" for hook in ("PREROUTING", "OUTPUT") for chain in ("DOCKER-INGRESS", "DOCKER")),
                        *for_ports("-A DOCKER-INGRESS -p {protocol} --dport {port} -j DNAT --to-destination " + INGRESS_SANDBOX),
                        "-A POSTROUTING -o gwbridge -m addrtype --src-type LOCAL -j MASQUERADE",
                        "-A POSTROUTING -s 172.18.0.0/16 ! -o gwbridge -j MASQUERADE"],
             filter=[":DOCKER-USER -", ":DOCKER-INGRESS -", "-A FORWARD -j DOCKER-USER", "-A FORWARD -j DOCKER-INGRESS",
                     *for_ports("-A DOCKER-INGRESS -p {protocol} --dport {port} -j ACCEPT",
                                "-A DOCKER-INGRESS -p {protocol} --sport {port} -m state --state ESTABLISHED,RELATED -j ACCEPT")])


def balance(balancer: Machine, matches: list[str], own_address: str, task: str) -> None:
    """A balancer's namespace marks a service's packets, chooses a task and hides the client (fwMarker in service_linux.go)."""
    balancer.sysctl("net.ipv4.conf.all.send_redirects=0", "net.ipv4.conf.eth0.send_redirects=0")
    iptables(balancer, mangle=[f"-A PREROUTING {match} -j MARK --set-mark 256" for match in matches],
             nat=[f"-A PREROUTING -m mark --mark 256 -j DNAT --to-destination {task}", f"-A POSTROUTING -m mark --mark 256 -j SNAT --to-source {own_address}"])


def container(s: Site, name: str) -> Machine:
    """The rules for Docker's resolver make every container track its connections (resolver_unix.go)."""
    m = s.network.machine(s.name + name)
    iptables(m, nat=[":DOCKER_OUTPUT -", ":DOCKER_POSTROUTING -", "-A OUTPUT -d 127.0.0.11 -j DOCKER_OUTPUT", "-A POSTROUTING -d 127.0.0.11 -j DOCKER_POSTROUTING",
                     "-A DOCKER_OUTPUT -p udp --dport 53 -j DNAT --to-destination 127.0.0.11:40000",
                     "-A DOCKER_POSTROUTING -p udp --sport 40000 -j SNAT --to-source :53"])
    return m


def ingress(s: Site) -> Way:
    """The rules in the task are those of redirector in service_linux.go."""
    sandbox, task = s.network.router(f"{s.name}in"), container(s, "p")
    s.network.cable(s.n1, "sandbox", "", sandbox, "eth1", f"{INGRESS_SANDBOX}/16")
    s.n1.ip("link add gwbridge up type bridge forward_delay 0", f"addr add {GATEWAY}/16 dev gwbridge", "link set sandbox master gwbridge")
    sandbox.gateway(GATEWAY)
    overlay(s, 4096, {INGRESS_BALANCER: sandbox}, {PUBLISHED_TASK: task})
    balance(sandbox, for_ports("-p {protocol} --dport {port}"), INGRESS_BALANCER, PUBLISHED_TASK)
    iptables(task, nat=for_ports("-A PREROUTING -p {protocol} --dport {port} -j REDIRECT --to-port {port}"),
             filter=for_ports("-A INPUT -p {protocol} --dport {port} -m conntrack --ctstate NEW,ESTABLISHED -j ACCEPT",
                              "-A OUTPUT -p {protocol} --sport {port} -m conntrack --ctstate ESTABLISHED -j ACCEPT"))
    return Way(s.client, FRONT, task)


def swarm(s: Site) -> dict[str, Way]:
    """A network has a balancer on the caller's node, which holds its virtual IPs (createLoadBalancerSandbox in network.go)."""
    for node in s.n1, s.n2:
        engine_rules(node)
    balancer, caller, called = s.network.router(f"{s.name}lb"), container(s, "a"), container(s, "b")
    overlay(s, 4097, {CALLER: caller, BALANCER: balancer}, {CALLED: called})
    balancer.ip(f"addr add {VIRTUAL_IP}/32 dev eth0")
    balance(balancer, [f"-d {VIRTUAL_IP}"], BALANCER, CALLED)
    return {PORT: ingress(s), TASK: Way(caller, CALLED, called), VIP: Way(caller, VIRTUAL_IP, called)}
