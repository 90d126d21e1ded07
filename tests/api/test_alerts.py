# SPDX-License-Identifier: GPL-2.0-or-later
"""The rules in docs/alerts.yml: promtool accepts them, each fires when it should and only then, and a real cluster exports what they name."""
import json
import re
import subprocess
import time
from pathlib import Path
from typing import Any

import yaml  # type: ignore

from meshlab import IMAGE, ROOT, wait_for
from pebble import self_signed

FILE = Path(ROOT, "docs", "alerts.yml")
RULES = {rule["alert"]: rule for group in yaml.safe_load(FILE.read_text())["groups"] for rule in group["rules"]}
DAY = 86400
# Manager a leads for ten minutes, then b. Manager c is cut off. Each value is one minute.
LEADERS = {"mesh_raft_leader{a}": "1x9 0x60", "mesh_raft_leader{b}": "0x9 1x60", "mesh_raft_leader{c}": "0x70"}

# The series besides LEADERS, with the instance as first label, and for some minutes the alerts that fire, by their labels.
STORIES: list[tuple[dict[str, str], dict[int, list[str]]]] = [
    ({'mesh_service_tasks_missing{a,service="down"}': "0x5 2x30", 'mesh_service_tasks_missing{b,service="down"}': "0x5 2x9 0x20",
      'mesh_service_tasks_missing{a,service="crashes"}': "1 0 " * 20, 'mesh_service_tasks_missing{b,service="crashes"}': "1 0 " * 20,
      'mesh_service_tasks_missing{a,service="restarted"}': "0 1 0x30", 'mesh_service_tasks_missing{c,service="long-ago"}': "1x30"},
     {4: [], 6: ["MeshServiceBelowReplicas service=crashes"], 12: ["MeshServiceBelowReplicas service=crashes", "MeshServiceBelowReplicas service=down"],
      25: ["MeshServiceBelowReplicas service=crashes"]}),
    ({'mesh_service_update_state{a,service="web",state="updating"}': "1x2 stale", 'mesh_service_update_state{a,service="web",state="paused"}': "_x3 1x5",
      'mesh_service_update_state{b,service="db",state="rollback_paused"}': "1x20", 'mesh_service_update_state{b,service="web",state="completed"}': "1x20"},
     {2: [], 4: ["MeshUpdateFailed service=web"], 15: ["MeshUpdateFailed service=db"]}),
    ({'mesh_service_rollback_timestamp_seconds{b,service="web"}': "_x5 300x65"}, {30: ["MeshUpdateRolledBack service=web"], 66: []}),
    ({'mesh_job_tasks_failed{a,service="backup"}': "0 1x9", 'mesh_job_tasks_failed{a,service="retried"}': "0 1 1 0x9"},
     {2: [], 3: ["MeshJobFailed service=backup"]}),
    ({'mesh_http_requests_total{a,name="shop",service="shop",code="200"}': "0+100x30", 'mesh_http_requests_total{b,name="shop",service="shop",code="503"}': "0+20x12 240x18",
      'mesh_http_requests_total{a,name="busy",service="busy",code="200"}': "0+1000x30", 'mesh_http_requests_total{a,name="busy",service="busy",code="500"}': "0+20x30",
      'mesh_http_requests_total{a,name="quiet",service="quiet",code="502"}': "0+0.5x30"},
     {4: [], 10: ["MeshNameAnswersErrors name=shop service=shop"], 20: []}),
    ({"mesh_raft_leader{b}": "0x9 0 1 1 0x9"}, {10: [], 12: [], 15: ["MeshNoLeader"]}),
    ({name: values.split()[0] + " stale" for name, values in LEADERS.items()}, {9: [], 30: ["MeshNoLeader"]}),
    ({'mesh_manager_reachable{a,node="n3"}': "1 0x9", 'mesh_manager_reachable{a,node="n2"}': "1 0 1x9", 'mesh_manager_reachable{c,node="n1"}': "0x9"},
     {2: [], 4: ["MeshManagerLost node=n3"]}),
    ({'mesh_node_reboot_failed{a,node="n4"}': "0 0 1x9", 'mesh_node_reboot_failed{a,node="n5"}': "0x9"}, {1: [], 3: ["MeshRebootFailed node=n4"]}),
    ({'mesh_node_up{a,node="n4"}': "0x9", 'mesh_node_up{a,node="n5"}': "0 0 1x9"}, {4: [], 6: ["MeshNodeDown node=n4"]}),
    ({'mesh_address_held{a,address="moved"}': "1 0x9", 'mesh_address_held{b,address="moved"}': "0 0 1x9", 'mesh_address_held{a,address="lost"}': "1 0x9",
      'mesh_address_held{a,address="split"}': "1x9", 'mesh_address_held{b,address="split"}': "0 0 1x9"},
     {1: [], 2: ["MeshAddressHolders address=lost"], 4: ["MeshAddressHolders address=lost", "MeshAddressHolders address=split"]}),
    ({'mesh_node_disk_nearly_full{a,node="n4"}': "0 0 1x9"}, {1: [], 4: ["MeshDiskFull node=n4"]}),
    ({'mesh_table_nearly_full{a,table="flows",service="broker"}': "_ _ 1x9", 'mesh_table_nearly_full{b,table="conntrack"}': "_ _ 1x9"},
     {2: [], 4: ["MeshTableNearlyFull instance=a service=broker table=flows", "MeshTableNearlyFull instance=b table=conntrack"]}),
    ({'mesh_disk_bytes{a,path="/"}': "100x40", 'mesh_disk_free_bytes{a,path="/"}': "20-1x40", 'mesh_disk_inodes{a,path="/"}': "0x40",
      'mesh_disk_free_inodes{a,path="/"}': "0x40", 'mesh_disk_inodes{b,path="/v"}': "100x20", 'mesh_disk_free_inodes{b,path="/v"}': "5x20"},
     {14: [], 16: ["MeshDiskFillingUp instance=b path=/v"], 30: ["MeshDiskFillingUp instance=a path=/"]}),
    ({"mesh_certificate_renewal_timestamp_seconds{a}": "60x30", "mesh_certificate_renewal_timestamp_seconds{b}": f"60x2 {45 * DAY}x30"},
     {10: [], 20: ["MeshCertificateNotRenewed instance=a"]}),
    ({'mesh_certificate_expiry_timestamp_seconds{a,kind="root"}': f"{90 * DAY + 150}x9", 'mesh_certificate_expiry_timestamp_seconds{a,kind="node"}': f"{DAY}x9",
      'mesh_certificate_expiry_timestamp_seconds{a,kind="user",user="anna"}': f"{7 * DAY + 270}x9",
      'mesh_certificate_expiry_timestamp_seconds{a,kind="user",user="former"}': "1x9"},
     {2: [], 3: ["MeshRootCertificateExpires"], 5: ["MeshRootCertificateExpires", "MeshUserCertificateExpires user=anna"]}),
    ({**{f'mesh_volume_standby_interval_seconds{{a,volume="{v}"}}': "60x30" for v in ("fresh", "late", "none")},
      'mesh_volume_standby_age_seconds{a,volume="fresh",node="n2"}': "70x30", 'mesh_volume_standby_age_seconds{a,volume="late",node="n2"}': "0+60x30"},
     {14: [], 20: ["MeshVolumeStandbyLate volume=late", "MeshVolumeStandbyLate volume=none"]}),
    ({'mesh_volume_status{a,volume="rows",status="blocked"}': "1x9 stale", 'mesh_volume_status{b,volume="rows",status="blocked"}': "1x30",
      'mesh_volume_status{b,volume="well",status="auto"}': "1x30", 'mesh_volume_status{c,volume="long-ago",status="blocked"}': "1x30"},
     {14: [], 20: ["MeshVolumeCannotFailOver volume=rows"]}),
    ({"mesh_backup_failed{a}": "0 1 1 0x9", "mesh_backup_late{a}": "0x3 1x6", "mesh_backup_failed{c}": "1x12"},
     {0: [], 2: ["MeshBackupFailed"], 5: ["MeshBackupLate"]}),
    ({"mesh_volumes_frozen{a}": "1x3 0x9"}, {2: ["MeshVolumeFrozen instance=a"], 6: []}),
    ({'mesh_volume_diverged{a,volume="rows",node="n2"}': "1x3 stale"}, {2: ["MeshVolumeDiverged node=n2 volume=rows"], 6: []}),
    ({'mesh_http_certificate_failing{a,name="shop"}': "1x60", 'mesh_http_certificate_failing{b,name="shop"}': "1x60",
      'mesh_http_certificate_failing{b,name="mended"}': "1x20 0x40"}, {29: [], 45: ["MeshNameCertificateFails name=shop"]}),
    ({'mesh_http_certificate_expiry_timestamp_seconds{a,name="own",source="secret"}': f"{14 * DAY + 150}x9",
      'mesh_http_certificate_expiry_timestamp_seconds{a,name="short",source="acme"}': "270x9"},
     {2: [], 3: ["MeshOwnCertificateExpires name=own"], 5: ["MeshOwnCertificateExpires name=own", "MeshNameCertificateExpired name=short"]}),
    ({'mesh_log_containers_waiting{a,driver="gelf"}': "1x15 0x40", 'mesh_log_lines_dropped_total{a,driver="gelf"}': "0x15 70x40"},
     {9: [], 11: ["MeshLogReceiverAway driver=gelf instance=a"], 17: ["MeshLogLinesDropped driver=gelf instance=a"], 40: []}),
]


def promtool(*args: str, stdin: bytes | None = None) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(["promtool", *args], input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def annotation(template: str, labels: dict[str, str]) -> str:
    """Expands the two forms of Go's templates that the rules use."""
    def optional(block: re.Match[str]) -> str:
        value = labels.get(block[1])
        return block[2].replace("{{ . }}", value) if value else ""

    text = re.sub(r"{{ with \$labels\.(\w+) }}(.*?){{ end }}", optional, template)
    return re.sub(r"{{ \$labels\.(\w+) }}", r"{\1}", text).format(**labels)


def expected(name: str, firing: list[str]) -> list[dict[str, Any]]:
    """A label that an annotation names must be one that the alert has."""
    alerts = []
    for words in (f.split() for f in firing if f.split()[0] == name):
        labels = {"job": "meshd", **RULES[name]["labels"], **dict(w.split("=") for w in words[1:])}
        texts = {key: annotation(str(text), labels) for key, text in RULES[name]["annotations"].items()}
        alerts.append({"exp_labels": labels, "exp_annotations": texts})
    return alerts


def test_each_rule_fires_when_it_should(tmp_path: Path) -> None:
    p = promtool("check", "rules", "--lint-fatal", str(FILE))
    assert p.returncode == 0, p.stdout.decode()
    assert {f.split()[0] for _, times in STORIES for firing in times.values() for f in firing} == set(RULES)
    tests = [{"interval": "1m",
              "input_series": [{"series": re.sub(r"{(\w)", r'{job="meshd",instance="\1"', name), "values": values.strip()}
                               for name, values in {**LEADERS, **series}.items()],
              "alert_rule_test": [{"eval_time": f"{minute}m", "alertname": name, "exp_alerts": expected(name, firing)}
                                  for minute, firing in times.items() for name in RULES]} for series, times in STORIES]
    (tmp_path / "tests.yml").write_text(json.dumps({"rule_files": [str(FILE)], "evaluation_interval": "1m", "tests": tests}))
    p = promtool("test", "rules", str(tmp_path / "tests.yml"))
    assert p.returncode == 0, p.stdout.decode()


def samples(lab: Any, k: int = 1) -> dict[str, float]:
    lines = lab.raw(k, "GET", "/metrics")[1].decode().splitlines()
    return {line.rsplit(" ", 1)[0]: float(line.rsplit(" ", 1)[1]) for line in lines if not line.startswith("#")}


def test_a_cluster_in_trouble_exports_what_the_rules_name(managers: Any, tmp_path: Path) -> None:
    lab, create = managers, ("service", "create", "-d", "--name")
    lab.meshctl(1, *create, "nowhere", "--replicas", "2", "--constraint", "node.labels.gpu==yes", IMAGE)
    lab.meshctl(1, *create, "crashes", "--mode", "global", "--restart-delay", "10m", IMAGE, "false")
    for name, command in (("good-job", "true"), ("bad-job", "false")):
        lab.meshctl(1, *create, name, "--mode", "replicated-job", "--restart-condition", "none", IMAGE, command)
    for action in ("pause", "rollback"):
        lab.create("--name", action, "--update-failure-action", action, "--update-order", "start-first", "--rollback-monitor", "1ms", IMAGE)
        lab.meshctl(1, "service", "update", "-d", "--entrypoint", "/absent", action)
    lab.meshctl(1, "user", "add", "anna", "--expiry", "48h", "--output", str(tmp_path / "anna"))
    lab.meshctl(1, "secret", "create", "tls", "-", stdin="".join(f.read_text() for f in self_signed(tmp_path, "own", "DNS:own.test")))
    lab.meshctl(1, *create, "own", "--replicas", "0", "--label", "mesh.http.host=own.test", "--label", "mesh.http.certificate=tls", IMAGE)
    lab.meshctl(1, *create, "db", "--mount", "src=twice,dst=/d,volume-label=mesh.copies=2,volume-label=mesh.copies.every=1h", IMAGE)
    wait_for(lambda: any(s.startswith("mesh_volume_standby_age_seconds") for s in samples(lab)), 60, "the standby", every=0.3)
    lab.meshctl(1, *create, "pinned", "--constraint", "node.hostname==n1", "--mount", "src=once,dst=/d,volume-label=mesh.copies=2,volume-label=mesh.copies.every=1h", IMAGE)
    lab.meshctl(1, "volume", "create", "--label", "mesh.copies=2", "--label", "mesh.copies.every=1h", "left")
    [keeper] = wait_for(lambda: re.findall(r'age_seconds{volume="left",node="(\w+)"', " ".join(samples(lab))), 60, "its standby", every=0.3)
    lab.meshctl(1, "volume", "use", "left", keeper)
    want = {'mesh_volume_status{volume="once",status="blocked"}': 1,
            'mesh_http_certificate_failing{name="own.test"}': 0, 'mesh_service_tasks_missing{service="nowhere"}': 2, 'mesh_service_tasks_missing{service="crashes"}': 3,
            'mesh_service_tasks_missing{service="rollback"}': 0, 'mesh_job_tasks_failed{service="bad-job"}': 1, 'mesh_job_tasks_failed{service="good-job"}': 0,
            'mesh_service_update_state{service="pause",state="paused"}': 1, 'mesh_service_update_state{service="rollback",state="rollback_completed"}': 1}
    wait_for(lambda: want.items() <= samples(lab).items(), 60, "the metrics of these services", every=0.3)
    lab.meshctl(1, "address", "create", "--constraint", "node.hostname==n1", "198.51.100.50")
    lab.meshctl(1, "backup", "configure", "--repository", str(tmp_path), "--env-file", "-", "--at", "@yearly", stdin="RESTIC_PASSWORD=made-up")
    now = samples(lab)
    lab.meshctl(1, "address", "rm", "198.51.100.50")
    lab.meshctl(1, "user", "rm", "anna")
    days = {name: round((value - time.time()) / DAY) for name, value in now.items() if "timestamp" in name}
    expiry = "mesh_certificate_expiry_timestamp_seconds"
    assert days.pop(expiry + '{kind="root"}') > 19 * 365
    assert days.items() >= {'mesh_service_rollback_timestamp_seconds{service="rollback"}': 0, "mesh_certificate_renewal_timestamp_seconds": 45,
                    expiry + '{kind="node"}': 90, expiry + '{kind="user",user="anna"}': 2,
                    'mesh_http_certificate_expiry_timestamp_seconds{name="own.test",source="secret"}': 30}.items()

    # test_requests.py has a cluster with names, and test_tables.py has one with full tables.
    for rule in (r for r in RULES.values() if not re.search("mesh_http_|mesh_table_nearly_full", r["expr"])):
        named = re.findall(r"(mesh_\w+)(?:{(\w+)=~?\"([^\"]*)\"})?", rule["expr"])
        for name, label, value in named:
            assert any(re.match(rf'{name}\b' + (rf'.*\b{label}="({value})"' if label else ""), s) for s in now), (rule["alert"], name)
        used = {*re.findall(r"\$labels\.(\w+)", json.dumps(rule)), *", ".join(re.findall(r"by \(([^)]*)\)", rule["expr"])).replace(",", " ").split()}
        there = {label for s in now if s.split("{")[0] == named[0][0] for label in re.findall(r'(\w+)="', s)}
        assert used <= there | {"job", "instance"}, rule["alert"]

    lab.meshctl(1, "service", "update", "-d", "--args", "true", "bad-job")
    wait_for(lambda: samples(lab)['mesh_job_tasks_failed{service="bad-job"}'] == 0, 30, "the next run to succeed", every=0.3)
    leader = wait_for(lambda: [k for k in lab.nodes if samples(lab, k)["mesh_raft_leader"]], 30, "a leader")[0]
    lost = leader % 3 + 1
    lab.verb("kill", lost)
    wait_for(lambda: [s.split('"')[1] for s, up in samples(lab, leader).items() if s.startswith("mesh_manager_reachable") and not up] == [f"n{lost}"],
             30, "the lost manager", every=0.3)
    lab.verb("start", lost)
