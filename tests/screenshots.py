#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""`make screenshots`: runs a small shop in a lab, with clients, and takes the pictures of the dashboard for the docs.

  tests/screenshots.py [FOLDER]        default: docs/pictures
"""
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests/support"))
from browser import Browser, Dashboard  # noqa: E402
from meshlab import Lab  # noqa: E402

GRAPH_SECONDS = 120  # the graphs get a point every ten seconds


def build_shop(lab: Any) -> None:
    lab.meshctl(1, "stack", "deploy", "-d", "-c", str(ROOT / "tests/demo/pictures.yml"), "shop")
    lab.meshctl(1, "service", "create", "-d", "--name", "mailer", "--restart-delay", "20s", "--entrypoint", "sh", "mesh-demo:1", "-c",
                "echo 'mailer: SMTP_HOST is not set' >&2; exit 78")
    lab.wait_running("shop_front", 4)
    lab.wait_running("shop_api", 3)


def start_clients(lab: Any) -> None:
    for port, pause in (8080, 0.05), (8443, 0.5):
        lab.spawn(0, "sh", "-c", f"for i in $(seq 3000); do curl -s -m 3 -H 'Connection: close' 'http://{lab.addr(2)}:{port}/back?[1-3]'; sleep {pause}; done",
                  stdout=subprocess.DEVNULL)


def take_pictures(page: Browser, folder: Path) -> None:
    def take(name: str) -> None:
        page.js("document.activeElement.blur(); scrollTo(0, 0); new Promise(done => setTimeout(done, 500))")
        page.picture(str(folder / f"{name}.png"))
        subprocess.run(["pngquant", "--force", "--strip", "--nofs", "--ext", ".png", "128", folder / f"{name}.png"], check=True)

    page.screen(1280, 680, scale=1.5)
    page.find(".problems")
    time.sleep(8)  # the nodes share the CPUs on which Chromium has just started
    take("cluster")
    page.screen(1280, 880, scale=1.5)
    page.go("#/services/shop_front")
    page.find(".finding")
    page.find(".chart")
    take("service")
    page.screen(1280, 680, scale=1.5)
    page.go("#/deploy/shop")
    page.find(".CodeMirror")
    page.edit(page.js("document.querySelector('.CodeMirror').CodeMirror.getValue()").replace("mesh-demo:1", "mesh-demo:2", 1).replace("replicas: 4", "replicas: 6"))
    page.js("document.querySelector('.CodeMirror').CodeMirror.setCursor(0, 0)")
    page.find(".steps ins")
    take("stack")
    page.screen(1280, 720, dark=True, scale=1.5)
    page.go("#/traffic")
    page.find(".line.drop")
    page.find("a.line.busy[href*='from=shop_api']")
    time.sleep(8)
    take("traffic")


def main() -> None:
    folder = Path(sys.argv[1]) if len(sys.argv) > 1 else ROOT / "docs/pictures"
    folder.mkdir(exist_ok=True)
    lab = Lab("s", nodes=6, managers=3)
    try:
        build_shop(lab)
        start_clients(lab)
        print(f"Clients ask for {GRAPH_SECONDS} s, so that the graphs have something to show.", flush=True)
        time.sleep(GRAPH_SECONDS)
        dashboard, page = Dashboard(lab, f"unix://{lab.sock(1)}"), Browser(lab)
        try:
            page.open(dashboard.first)
            take_pictures(page, folder)
        finally:
            page.close()
            dashboard.close()
    finally:
        lab.down()
    print(f"The pictures are in {folder}.")


if __name__ == "__main__":
    main()
