# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of Hetzner's Cloud API that the driver uses, after its OpenAPI description. Servers have no "datacenter", as today."""
import itertools
import json
import re
import time
from collections.abc import Callable
from ipaddress import ip_network
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from cloud import SECRET, Cloud, Reply, Request
from machines import Machine

Object = dict[str, Any]
STATUS = {"unauthorized": 401, "forbidden": 403, "resource_limit_exceeded": 403, "not_found": 404, "uniqueness_error": 409,
          "resource_unavailable": 412, "protected": 423, "locked": 423, "rate_limit_exceeded": 429, "server_error": 500, "bad_gateway": 502}
PROJECT = ["servers", "primary_ips", "networks", "firewalls", "ssh_keys"]


class Refusal(Exception):
    pass


def require(condition: object, code: str = "invalid_input") -> None:
    if not condition:
        raise Refusal(code)


class Hetzner(Cloud):
    driver, program = "hetzner", "hcloud"

    def __init__(self, place: Machine):
        super().__init__(place)
        self.env.update(HCLOUD_ENDPOINT=self.url, HCLOUD_TOKEN=SECRET)
        self.ids = itertools.count(100_000_001)
        self.all: dict[str, list[Object]] = {kind: [] for kind in [*PROJECT, "locations", "server_types", "images", "actions"]}
        self.servers = self.all["servers"]
        self.lag = 0  # so many lists of servers are empty
        self.action_error = ""
        self.next_actions_fail = False  # a new server stays off, without firewall and network
        self.after_list: list[Callable[[], object]] = []  # one is called after each page of servers
        for name, zone in ("nbg1", "eu-central"), ("ash", "us-east"):
            self.add("locations", name=name, network_zone=zone)
        for name, arch, location in ("cx23", "x86", "nbg1"), ("cax11", "arm", "nbg1"), ("cpx21", "x86", "ash"):
            self.add("server_types", name=name, architecture=arch, cores=2, memory=4.0, prices=[{"location": location}])
        for name, arch in itertools.product(["debian-12", "debian-13"], ["x86", "arm"]):
            self.add("images", name=name, architecture=arch, type="system", status="available")

    def add(self, kind: str, **fields: Any) -> Object:
        self.all[kind].append({"id": next(self.ids), "labels": {}, "created": time.strftime("%FT%T+00:00", time.gmtime()), **fields})
        return self.all[kind][-1]

    def get(self, kind: str, key: object, code: str = "invalid_input") -> Object:
        found = [o for o in self.all[kind] if str(key) in (str(o["id"]), o.get("name"))]
        require(found, code)
        return found[0]

    def left(self) -> list[str]:
        """The kind of each thing in the project."""
        return [kind for kind in PROJECT for _ in self.all[kind]]

    def boot(self, server: Object, keys: list[str]) -> None:
        """A subclass starts a machine here."""

    def halt(self, server: Object) -> None:
        """A subclass ends that machine here."""

    def operation(self, request: Request) -> str:
        """As "DELETE /servers/ID"."""
        return request.method + " " + re.sub(r"\d+", "ID", urlsplit(request.path).path)

    def error(self, code: str) -> Reply:
        return STATUS.get(code, 422), json.dumps({"error": {"code": code, "message": code.replace("_", " "), "details": {}}}).encode()

    def answer(self, request: Request) -> Reply:
        url = urlsplit(request.path)
        kind, *rest = url.path[1:].split("/")
        try:
            require(request.headers.get("Authorization") == f"Bearer {SECRET}", "unauthorized")
            require(kind in self.all, "not_found")
            if rest:
                answer = self.one(request, kind, self.get(kind, rest[0], "not_found"))
            elif request.method == "GET":
                answer = self.page(kind, dict(parse_qsl(url.query)))
            else:
                answer = self.post(kind, json.loads(request.body))
        except Refusal as refusal:
            return self.error(str(refusal))
        return 201 if request.method == "POST" else 200, json.dumps(answer).encode()

    def action(self, error: str = "") -> Object:
        return self.add("actions", status="error" if error else "success", progress=100, error={"code": error, "message": "failed"} if error else None)

    def page(self, kind: str, query: dict[str, str]) -> Object:
        label, _, value = query.get("label_selector", "").partition("=")
        found = [dict(o) for o in self.all[kind] if all(str(o.get(k)) == query[k] for k in ("id", "name", "architecture") if k in query)
                 and (not label or o["labels"].get(label) == value)]
        if kind == "servers" and self.lag:
            self.lag, found = self.lag - 1, []
        if kind == "servers" and self.after_list:
            self.after_list.pop(0)()
        page, size = int(query.get("page", 1)), min(int(query.get("per_page", 25)), 50)
        return {kind: found[(page - 1) * size:page * size], "meta": {"pagination": {
            "page": page, "per_page": size, "next_page": page + 1 if page * size < len(found) else None, "total_entries": len(found)}}}

    def one(self, request: Request, kind: str, found: Object) -> Object:
        if request.method == "GET":
            if found.get("status") == "deleting":  # a server is seen once in this state
                self.drop(found)
            return {kind[:-1]: found}
        if request.method == "DELETE" and kind == "servers":
            found["status"] = "deleting"
        elif request.method == "DELETE":
            require(all({"firewall": found["id"]} not in s.get("request", {}).get("firewalls", []) for s in self.servers), "resource_in_use")
            self.all[kind].remove(found)
        elif request.path.endswith("/attach_to_network"):
            require(not found["private_net"], "server_already_attached")
            self.attach(found, self.get("networks", json.loads(request.body)["network"]))
        elif request.path.endswith("/poweron"):
            found["status"] = "running"
        elif request.path.endswith("/apply_to_resources"):
            for resource in json.loads(request.body)["apply_to"]:
                self.get("servers", resource["server"]["id"])["public_net"]["firewalls"].append({"id": found["id"], "status": "applied"})
            return {"actions": [self.action()]}
        elif request.path.endswith("/add_subnet"):
            require(not found["subnets"])
            found["subnets"].append(json.loads(request.body))
        else:
            require(request.path.endswith("/set_rules"), "not_found")
            found["rules"] = self.checked(json.loads(request.body)["rules"])
            return {"actions": [self.action()]}
        return {"action": self.action()}

    def checked(self, rules: list[Object]) -> list[Object]:
        require(all(bool(r.get("port")) == (r["protocol"] in ("tcp", "udp")) and r["source_ips"] and rules.count(r) == 1 for r in rules))
        return [{"port": None, "description": None, "destination_ips": [], **r} for r in rules]

    def post(self, kind: str, body: Object) -> Object:
        require(all(o["name"] != body["name"] for o in self.all[kind]), "uniqueness_error")
        require(all(re.fullmatch(r"([a-zA-Z0-9]([\w.-]{0,61}[a-zA-Z0-9])?)?", text) for pair in body["labels"].items() for text in pair))
        if kind == "servers":
            return {"server": self.new_server(body), "action": self.action(self.action_error), "root_password": None,
                    "next_actions": [self.action("action_failed")] if self.next_actions_fail else []}
        if kind == "ssh_keys":
            require(all(o["public_key"].split()[1] != body["public_key"].split()[1] for o in self.all[kind]), "uniqueness_error")
        elif kind == "networks":
            body.update(subnets=[], servers=[])
        else:
            body["rules"] = self.checked(body["rules"])
        return {kind[:-1]: self.add(kind, **body)}

    def new_server(self, body: Object) -> Object:
        size, network = self.get("server_types", body["server_type"]), self.get("networks", body["networks"][0])
        keys = [self.get("ssh_keys", key)["public_key"] for key in body["ssh_keys"]]
        require(self.get("images", body["image"])["architecture"] == size["architecture"])
        require([s for s in network["subnets"] if s["network_zone"] == self.get("locations", body["location"])["network_zone"]], "no_subnet_available")
        host = next(k for k in itertools.count(2) if all(s.get("host") != k for s in self.servers))  # addresses are used again
        server = self.add("servers", name=body["name"], labels=body["labels"], status="off", server_type=size, request=body, host=host, private_net=[],
                          public_net={"ipv4": {"ip": f"203.0.113.{host}"}, "ipv6": {"ip": f"2001:db8:{host}::/64"}, "firewalls": []})
        for family in "ipv4", "ipv6":
            self.add("primary_ips", type=family, assignee_id=server["id"], auto_delete=not body["public_net"].get(family))
        if not self.next_actions_fail:
            server["public_net"]["firewalls"] = [{"id": f["firewall"], "status": "applied"} for f in body["firewalls"]]
            self.attach(server, network)
            server["status"] = "running"
            self.boot(server, keys)
        return server

    def attach(self, server: Object, network: Object) -> None:
        server["private_net"] = [{"network": network["id"], "ip": str(ip_network(network["ip_range"])[server["host"]])}]
        network["servers"].append(server["id"])

    def drop(self, server: Object) -> None:
        self.halt(server)
        self.servers.remove(server)
        self.all["primary_ips"] = [ip for ip in self.all["primary_ips"] if ip["assignee_id"] != server["id"] or not ip["auto_delete"]]
        for network in self.all["networks"]:
            network["servers"] = [s for s in network["servers"] if s != server["id"]]
