# SPDX-License-Identifier: GPL-2.0-or-later
"""What a set of features makes of a stack: its services, its file, and the calls of its clients.

    client ──► web, canary ──► api     two replicas, without data
                           ──► db      a volume, perhaps with a standby; a job writes to it too
                           ──► files   a folder
                           ──► disk    an absolute path
                           ──► sheet   a single file
                           ──► plain   the volume that its image declares
                           ──► wiki    two replicas that write one volume
                           ──► app     its code in one folder, and its rows in another
                           ──► kv      three members, which take a row only while two of them are healthy
                           ──► nap     sleeps, and has a volume
                           ──► guest   may call one host outside, and nothing else
    side is in the pod of one of them. worker has no clients, and tells a server outside that it runs.
"""
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

# These features can be added to a stack that runs, or taken from it, without a change for its clients.
SWITCHES = ["health checks", "readiness", "requests between tasks", "least connections", "slow starts", "start first"]
# The store that each of these features adds. All its tasks have its name as their host name.
SINGLE_STORES = {"volumes": "db", "folders": "files", "absolute paths": "disk", "single files": "sheet", "declared volumes": "plain",
                 "replicas on one volume": "wiki", "code beside data": "app", "sleep": "nap"}
FEATURES = ["ports", "host names", "splits", "policies", "calls outside", "volumes", "standbys", "folders", "members", "a service for each member",
            "one volume name for all members", "pods", "sleep", "jobs", "absolute paths", "single files", "declared volumes",
            "replicas on one volume", "code beside data", "workers", *SWITCHES]
NEEDS = {"standbys": "volumes", "jobs": "volumes", "a service for each member": "members", "one volume name for all members": "members"}
NAMES = ["shop", "blog"]
BREAKAGES = ["exits", "no image", "never ready"]

PAYMENTS, FORBIDDEN, OUTSIDE_PORT = "api.pay.test", "other.test", 9000
HOSTS = {PAYMENTS: "203.0.113.20", FORBIDDEN: "203.0.113.21"}
MAX_AGE_S = 15
SLEEPS_AFTER_S = 5

Service = dict[str, Any]


@dataclass(frozen=True)
class Call:
    """What a client asks again and again. services are those that must work for it, and store is the one that gets a row."""
    name: str
    path: str
    services: tuple[str, ...]
    spare: bool
    store: str = ""
    forbidden: bool = False
    pause: float = 0.2


@dataclass
class Edits:
    """What the user has changed in a stack's file since the first deploy."""
    releases: dict[str, int] = field(default_factory=dict)
    images: dict[str, int] = field(default_factory=dict)
    switched: set[str] = field(default_factory=set)
    broken: dict[str, str] = field(default_factory=dict)
    sources: dict[str, str] = field(default_factory=dict)  # other data for the rows of a store


def via(service: str) -> str:
    return f"/via/{service}:8000"


@dataclass(frozen=True)
class Stack:
    """variant makes the small choices, such as the service that has the pod."""
    name: str
    features: tuple[str, ...]
    variant: int = 0

    def has(self, feature: str) -> bool:
        return feature in self.features and NEEDS.get(feature, feature) in self.features

    def full_names(self, services: Iterable[str]) -> list[str]:
        return [f"{self.name}_{service}" for service in services]

    @property
    def port(self) -> int:
        """0 if clients come only by the host name."""
        return 8080 + NAMES.index(self.name) if self.has("ports") or not self.has("host names") else 0

    @property
    def host_name(self) -> str:
        return f"{self.name}.test" if self.has("host names") else ""

    @property
    def fronts(self) -> list[str]:
        return ["web", "canary"] if self.has("splits") else ["web"]

    @property
    def member_services(self) -> list[str]:
        if self.has("a service for each member"):
            return ["kv-1", "kv-2", "kv-3"]
        return ["kv"] if self.has("members") else []

    @property
    def stores(self) -> dict[str, list[str]]:
        """The host names of each store's members."""
        found = {store: [store] for feature, store in SINGLE_STORES.items() if self.has(feature)}
        return {**found, "kv": ["kv-1", "kv-2", "kv-3"]} if self.has("members") else found

    def services_of(self, store: str) -> list[str]:
        return self.member_services if store == "kv" else [store]

    @property
    def pod(self) -> str:
        """The service beside which `side` runs. A pod can have no policy, and a canary would lack it."""
        able = {"api": not self.has("policies"), "web": not self.has("splits"), "kv": self.member_services == ["kv"], "files": self.has("folders")}
        choices = [service for service, can in able.items() if can]
        return choices[self.variant % len(choices)] if choices and self.has("pods") else ""

    def with_pod(self, services: Iterable[str]) -> list[str]:
        listed = list(services)
        return [*listed, "side"] if self.pod in listed else listed

    @property
    def replicas(self) -> dict[str, int]:
        """Of each service but the job and the worker."""
        counts = {"web": 2, "api": 2, **dict.fromkeys(self.fronts[1:], 1)}
        counts.update({service: {"kv": 3, "wiki": 2}.get(service, 1) for store in self.stores for service in self.services_of(store)})
        if self.has("policies"):
            counts["guest"] = 2
        if self.pod:
            counts["side"] = counts[self.pod]
        return counts

    def is_proxied(self, service: str) -> bool:
        return self.has("requests between tasks") if service == "api" else self.has("host names") and service in self.fronts

    def calls(self) -> list[Call]:
        front = tuple(self.with_pod(self.fronts))

        def to(name: str, services: Iterable[str], path: str, **more: Any) -> Call:
            behind = self.with_pod(services)
            # Replicas that write one volume share its machine.
            spare = name != "wiki" and all(self.replicas[s] > 1 or s in self.member_services for s in behind)
            return Call(name, path, (*front, *behind), spare, **more)

        calls = [to("web", [], "/slow", pause=0.05), to("api", ["api"], via("api") + "/")]
        calls += [to(store, self.services_of(store), via(",".join(self.services_of(store))) + "/rows/", store=store, pause=3 * SLEEPS_AFTER_S if store == "nap" else 0.2)
                  for store in self.stores]
        if self.pod:
            way = [] if self.pod == "web" else [self.pod]
            calls.append(to("side", way, "".join(map(via, way)) + "/via/127.0.0.1:8001/"))
        if self.has("calls outside"):
            calls.append(to("outside", [], f"/via/{PAYMENTS}:{OUTSIDE_PORT}/"))
        if self.has("policies"):
            calls.append(to("guest", ["guest"], f"{via('guest')}/via/{PAYMENTS}:{OUTSIDE_PORT}/"))
            calls.append(to("guest to api", ["guest"], f"{via('guest')}/try/api:8000/", forbidden=True))
            calls.append(to("guest outside", ["guest"], f"{via('guest')}/try/{FORBIDDEN}:{OUTSIDE_PORT}/", forbidden=True))
        return calls

    def edited(self, edits: Edits) -> "Stack":
        return Stack(self.name, tuple(set(self.features) ^ edits.switched), self.variant)

    def file(self, edits: Edits, ipv6: bool) -> dict[str, Any]:
        edited = self.edited(edits)
        services = {name: server(edited, name, edits) for name in self.replicas}
        volumes: dict[str, Any] = {}
        for add in add_ways_in, add_policy, add_single_stores, add_other_mounts, add_members, add_pod, add_job, add_worker:
            add(edited, services, volumes)
        for name, how in edits.broken.items():
            spoil(services[name], how)
        for name, source in edits.sources.items():
            replace_source(services[name], source, volumes)
        return {"services": services, "volumes": volumes, "networks": {"default": {"enable_ipv6": ipv6}}}


def check(path: str, port: int = 8000) -> str:
    return f"wget -qO- http://127.0.0.1:{port}/{path}"


def labels(service: Service) -> dict[str, str]:
    found: dict[str, str] = service["deploy"]["labels"]
    return found


def server(stack: Stack, name: str, edits: Edits) -> Service:
    port = 8001 if name == "side" else 8000
    service: Service = {
        "image": f"walk:{edits.images.get(name, 1)}",
        "environment": {"RELEASE": f"{name}/{edits.releases.get(name, 1)}", "PORT": port},
        "stop_grace_period": "5s",
        "deploy": {"replicas": stack.replicas[name], "labels": {}, "update_config": {"monitor": "1s"}, "rollback_config": {"monitor": "1s"},
                   "restart_policy": {"delay": "1s"}}}

    if stack.has("slow starts"):
        service["environment"]["START_MS"] = 2500
    if stack.has("health checks"):
        service["healthcheck"] = {"test": check("health", port), "interval": "3s", "start_period": "20s", "start_interval": "1s"}
    if stack.has("readiness") and name in ("web", "api", "kv"):
        labels(service).update({"mesh.ready": check("ready"), "mesh.ready.interval": "2s"})
    if stack.has("start first") and name in ("web", "api", "canary") and name != stack.pod:
        service["deploy"]["update_config"]["order"] = "start-first"
    if stack.has("least connections") and name in ("web", "api"):
        labels(service)["mesh.balance"] = "least-connections"
    if stack.has("requests between tasks") and name == "api":
        labels(service)["mesh.http.internal"] = "8000"
    return service


def add_ways_in(stack: Stack, services: dict[str, Service], _: dict[str, Any]) -> None:
    for k, name in enumerate(stack.fronts):
        if stack.port:
            services[name]["ports"] = [f"{stack.port + 100 * k}:8000/{protocol}" for protocol in ("tcp", "udp")]
        if stack.host_name:
            labels(services[name])["mesh.http.port"] = "8000"

    if stack.host_name:
        labels(services["web"]).update({"mesh.http.host": stack.host_name, "mesh.http.tls": "off"})
    if stack.has("splits"):
        labels(services["web"])["mesh.split"] = "web=70,canary=30"


def add_policy(stack: Stack, services: dict[str, Service], _: dict[str, Any]) -> None:
    if stack.has("policies"):
        labels(services["api"])["mesh.allow.from"] = ",".join(f"{front}:8000" for front in stack.fronts)
        labels(services["guest"])["mesh.allow.to"] = f"api:8000,dns:{PAYMENTS}:{OUTSIDE_PORT}"


def keep_rows(service: Service, source: str, hostname: str) -> None:
    service.update(hostname=hostname, volumes=[f"{source}:/data"])
    service["environment"]["ROWS"] = "/data/rows"


def add_single_stores(stack: Stack, services: dict[str, Service], volumes: dict[str, Any]) -> None:
    if stack.has("volumes"):
        keep_rows(services["db"], "rows", "db")
        volumes["rows"] = {}
    if stack.has("standbys"):
        volumes["rows"]["labels"] = {"mesh.copies": "2", "mesh.copies.every": "3s", "mesh.copies.failover": "auto", "mesh.copies.max-age": f"{MAX_AGE_S}s"}
    if stack.has("folders"):
        keep_rows(services["files"], "./data", "files")
    if stack.has("folders") and stack.has("volumes"):
        services["db"]["volumes"].append("./logs:/logs")
        services["db"]["environment"]["LOG"] = "/logs/starts"
    if stack.has("sleep"):
        keep_rows(services["nap"], "naps", "nap")
        labels(services["nap"]).update({"mesh.autoscale": "0-1", "mesh.autoscale.idle": f"{SLEEPS_AFTER_S}s"})
        volumes["naps"] = {}


def add_other_mounts(stack: Stack, services: dict[str, Service], volumes: dict[str, Any]) -> None:
    if stack.has("absolute paths"):
        keep_rows(services["disk"], f"/srv/disks/{stack.name}", "disk")
    if stack.has("single files"):
        services["sheet"].update(hostname="sheet", volumes=["./sheet.txt:/sheet.txt"])
        services["sheet"]["environment"]["ROWS"] = "/sheet.txt"
    if stack.has("declared volumes"):
        services["plain"]["hostname"] = "plain"
        services["plain"]["environment"]["ROWS"] = "/declared/rows"
    if stack.has("replicas on one volume"):
        keep_rows(services["wiki"], "pages", "wiki")
        volumes["pages"] = {}
    if stack.has("code beside data"):
        keep_rows(services["app"], "./var", "app")
        services["app"]["volumes"].append("./src:/app")
        services["app"]["environment"]["CODE"] = "/app"


def replace_source(service: Service, source: str, volumes: dict[str, Any]) -> None:
    target = service["environment"]["ROWS"].removesuffix("/rows")
    service["volumes"] = [f"{source}:{target}", *service.get("volumes", [])[1:]]
    if "/" not in source:
        volumes[source] = {}


def add_members(stack: Stack, services: dict[str, Service], volumes: dict[str, Any]) -> None:
    """The members have the health check of the guide to clustered programs, with its many retries."""
    for name in stack.member_services:
        service = services[name]
        keep_rows(service, name, "kv-{{.Task.Slot}}" if name == "kv" else name)
        service["environment"]["PEERS"] = ",".join(stack.stores["kv"])
        service["healthcheck"] = {"test": check("health"), "interval": "2s", "retries": 60}
        labels(service)["mesh.stateful"] = "true"

        by_slot = name == "kv" and not stack.has("one volume name for all members")
        volumes[name] = {"name": f"{stack.name}_kv-{{{{.Task.Slot}}}}"} if by_slot else {}


def add_pod(stack: Stack, services: dict[str, Service], _: dict[str, Any]) -> None:
    if stack.pod:
        for name in stack.pod, "side":
            labels(services[name])["mesh.pod"] = "main"


def add_job(stack: Stack, services: dict[str, Service], _: dict[str, Any]) -> None:
    if stack.has("jobs"):
        services["job"] = {"image": "walk:1", "environment": {"CUSTOMER": f"{HOSTS[PAYMENTS]}:{OUTSIDE_PORT}/{stack.name}/db", "STORE": "db:8000"},
                           "deploy": {"mode": "replicated-job", "labels": {"mesh.cron": "* * * * *", "mesh.cron.now": "true"}}}


def add_worker(stack: Stack, services: dict[str, Service], _: dict[str, Any]) -> None:
    """It is updated whenever web is."""
    if stack.has("workers"):
        web = services["web"]
        services["worker"] = {"image": web["image"], "deploy": {"update_config": {"monitor": "1s"}, "rollback_config": {"monitor": "1s"}},
                              "environment": {"EMPLOYER": f"{HOSTS[PAYMENTS]}:{OUTSIDE_PORT}/{stack.name}/worker", "RELEASE": web["environment"]["RELEASE"]}}


def spoil(service: Service, how: str) -> None:
    if how == "exits":
        service["environment"]["EXIT"] = 3
    elif how == "no image":
        service["image"] = "127.0.0.1:1/walk:typo"
    else:
        labels(service)["mesh.ready"] = check("typo")
