# SPDX-License-Identifier: GPL-2.0-or-later
"""An application goes from git to the cluster and into its backup, and comes back on new machines.

    provider, with git and S3 ── switch ─┬─ m1, m2, m3, which are destroyed
                                         └─ new1, and another m2

Each event gets the three machines, and its docstring is its name."""
import json
import re
import shlex
import shutil
from pathlib import Path

from life import IMAGE
from machines import Failed, Machine, Server, Site
from reboots import INSTALL, NO_SERVER, POSTGRES, SYSTEM_PATHS, sql

PROVIDER = "10.0.0.8"
REPOSITORY = f"--repository s3:http://{PROVIDER}:9000/shop --env-file /root/restic.env"
PREPARE = f"""{NO_SERVER}; {INSTALL} postgresql git restic; {INSTALL} --install-recommends buildah netavark slirp4netns
    printf '%s\\n' RESTIC_PASSWORD=made-up AWS_ACCESS_KEY_ID=made-up AWS_SECRET_ACCESS_KEY=made-up AWS_DEFAULT_REGION=us-east-1 >/root/restic.env"""
STACK = {
    "services": {
        "web": {"build": ".", "init": True, "volumes": ["./html:/srv:ro"], "secrets": ["word"],
                "deploy": {"replicas": 3, "labels": {"mesh.http.host": "shop.test"}}},
        "db": {"image": IMAGE, "command": "sh -c " + POSTGRES.replace("$", "$$"), "ports": ["5432:5432"],
               "volumes": ["rows:/data", *(f"{source}:{target}:ro" for source, target in SYSTEM_PATHS)],
               "deploy": {"placement": {"constraints": ["node.hostname != m1"]}}}},
    "volumes": {"rows": {}},
    "secrets": {"word": {"file": "secrets/word"}}}


def start_provider(site: Site) -> Machine:
    """Only Debian 13 has an S3 server."""
    site.install("13", site.work / "provider")
    m = Machine(site, site.work / "provider", "provider", 8)
    m.ask(f"""{INSTALL} git curl openssl python3-moto python3-flask python3-flask-cors
        git init -q --bare -b main /srv/shop.git; git init -q -b main /root/shop; mkdir /root/shop/html
        printf %s {shlex.quote(json.dumps(STACK))} >/root/shop/stack.yml
        printf 'FROM {IMAGE}\\nCMD httpd -f -p 8000 -h /srv\\n' >/root/shop/Dockerfile
        setsid -f git daemon --export-all --base-path=/srv &>/root/git.log
        AWS_EC2_METADATA_DISABLED=true setsid -f python3 -m moto.server -H {PROVIDER} -p 9000 &>/root/s3.log""")
    m.wait_for(f"cat /root/s3.log; curl -fsS http://{PROVIDER}:9000/ && git ls-remote git://{PROVIDER}/shop.git")
    return m


def push(provider: Machine, page: str) -> None:
    provider.ask(f"""cd /root/shop; echo {page} >html/index.html; git add .
        git -c user.name=test -c user.email=test@example.org commit -qm {page}; git push -q /srv/shop.git main""")


def wait_page(provider: Machine, m: Server, page: str) -> None:
    """Each replica answers twice, and the client trusts only the first cluster's authority."""
    provider.wait_for(f"curl -fsS -m 5 --cacert /root/root.pem --connect-to ::{m.address} 'https://shop.test/?[1-6]' | grep -cx {page} | grep -x 6")


def certificate(provider: Machine, m: Server) -> str:
    return provider.ask(f"openssl s_client -connect {m.address}:443 -servername shop.test 2>/dev/null | openssl x509")


def wait_database(m: Server) -> None:
    m.wait_for(f"psql -h {m.address} -U db postgres -c 'select 1'")


def new_machine(site: Site, release: str, name: str, number: int) -> Server:
    site.install(release, root := site.work / f"new-{name}")
    shutil.copy(site.work / "meshd.deb", root / "root")
    m = Server(site, root, name, number)
    m.ask(f"{PREPARE}; {INSTALL} /root/meshd.deb haproxy")
    return m


def run_advice(m: Server, said: str, command: str) -> str:
    if not (printed := re.search(rf"meshctl {command}\b.*", said)):
        raise Failed(f"restore has not printed `meshctl {command}`:\n{said}")
    return m.ask(printed[0])


def application_is_saved(m1: Server, m2: Server, m3: Server) -> None:
    """a followed stack gets pushes and rows, and is saved to S3 on schedule"""
    provider = start_provider(m1.site)
    push(provider, "first")
    m1.ask(f"""{PREPARE}
        meshctl service rm $(meshctl service ls -q); echo sesame | meshctl secret create word -
        meshctl stack follow --interval 2s --file-secret secrets/word=word -c stack.yml git://{PROVIDER}/shop.git shop""")
    m1.wait_for("meshctl certificate root")
    (provider.root / "root/root.pem").write_text(m1.ask("meshctl certificate root"))
    wait_page(provider, m1, "first")
    wait_database(m1)
    sql(m1, "create table rows as select generate_series(1, 10000) n")
    push(provider, "second")
    wait_page(provider, m1, "second")
    sql(m1, "insert into rows select generate_series(10001, 20000)")

    m1.ask(f"meshctl backup configure {REPOSITORY} --at '* * * * *'")
    m1.wait_for("meshctl backup ls | grep -w complete")


def application_comes_back(m1: Server, m2: Server, m3: Server) -> None:
    """all machines are destroyed: new ones get the site, its certificate, its secret and every row"""
    site, release = m1.site, m1.ask(". /etc/os-release; printf $VERSION_ID")
    provider = next(m for m in site.machines if m.address == PROVIDER)
    before = certificate(provider, m1)
    shutil.copy(next(Path(f"/proc/{m1.init}/root/src/build").glob("meshd_*.deb")), site.work / "meshd.deb")
    for m in m1, m2, m3:
        m.cut_power()
        m.disk.unlink()

    first, second = new_machine(site, release, "new1", 4), new_machine(site, release, "m2", 5)
    said = first.ask(f"meshctl backup restore {REPOSITORY} --yes")
    run_advice(second, said, "swarm join")
    run_advice(first, said, "node rm")
    wait_database(second)
    if (rows := sql(second, "select count(*) || ' ' || sum(n) from rows")) != ["20000 200010000"]:
        raise Failed(f"the count and the sum of the rows are {rows}")
    for m in first, second:
        wait_page(provider, m, "second")
        if certificate(provider, m) != before:
            raise Failed(f"{m.name} serves another certificate")
    first.ask("meshctl exec shop_web.1 grep -x sesame /run/secrets/word")
    run_advice(first, said, "backup run")  # It ends the pause, in which no commit is deployed.
    push(provider, "third")
    wait_page(provider, second, "third")
