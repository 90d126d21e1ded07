# SPDX-License-Identifier: GPL-2.0-or-later
"""Services with real programs for tests/netns/diagnosis/test_why_trial.py: broken ones, most as in public questions, and healthy ones.

A line is what follows `service create`. IMG has the machine's /usr, and FILES in /app. PORT is the service's own published port.
"""
from typing import NamedTuple


class Broken(NamedTuple):
    name: str
    source: str
    line: str
    right: tuple[str, ...]  # the warnings and errors match all of these expressions
    wrong: str = "^$"  # and not this one


def nginx(config: str) -> str:
    return f"IMG nginx -e stderr -c /app/{config}.conf -g 'daemon off;'"


def site(server: str, top: str = "") -> str:
    folders = "".join(f"{kind}_temp_path /var/www/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    return f"{top}user nobody nobody; pid /tmp/nginx.pid; error_log stderr; events {{}} http {{ access_log /dev/stdout; {folders} server {{ listen 80; {server} }} }}"


def proxy(to: str) -> str:
    return site(f"location / {{ proxy_pass {to}; }}")


def postgres(folder: str, flags: str = "-h 0.0.0.0") -> str:
    return f"--user nobody --mount type=bind,src=DIR/{folder},dst=/data IMG postgres -D /data -k /tmp -F {flags}"


def gunicorn(rest: str) -> str:
    return f"IMG gunicorn -b 0.0.0.0:8000 {rest}"


FILES = {
    "static.conf": site("root /app;"),
    "twice.conf": site("root /app;", "daemon off;\n"),
    "api.conf": proxy("http://api:8000"),
    "port.conf": proxy("http://api:5000"),
    "localhost.conf": proxy("http://127.0.0.1:8000"),
    "old-name.conf": proxy("http://shop_php_1:9000"),
    "down.conf": proxy("http://no-attribute:8000"),
    "tls.conf": proxy("https://static:80"),
    "index.html": "hello\n",
    "crlf.sh": "#!/bin/sh\r\nexec gunicorn web:app\r\n",
    "web.py": """
import os, time
time.sleep(int(os.environ.get("BOOT", 0)))
def app(env, start):
    if env["PATH_INFO"] == "/bug":
        raise ValueError("one bad request")
    time.sleep(int(os.environ.get("WORK", 0)))
    b"x" * (int(os.environ.get("MB", 0)) << 20)
    start("200 OK", [])
    return [b"hello"]
""",
    "shop.py": """
import os, psycopg2
from web import app
file = os.environ.get("DB_PASSWORD_FILE")
db = psycopg2.connect(os.environ["DSN"], password=open(file).read() if file else "right")
""",
    "worker.py": """
import os, time, psycopg2
while True:
    try:
        psycopg2.connect(os.environ["DSN"]).close()
        print("batch done, 0 errors", flush=True)
    except psycopg2.OperationalError as e:
        print("PostgreSQL connection failed, retrying:", e, flush=True)
    time.sleep(3)
""",
    "count.py": """
import os, redis
def app(env, start):
    n = redis.Redis(os.environ["REDIS_HOST"]).incr("hits")
    start("200 OK", [])
    return [b"%d" % n]
""",
    "server.js": "require('http').createServer((q, r) => r.end('hello')).listen(3000);\n",
    "needs-pg.js": "const driver = require('pg-promise');\n",
    "client.js": "require('net').connect(5432, `${process.env.DB_HOST}`);\n",
    "heap.js": "const all = [];\nfor (;;) all.push(new Array(1e5).fill(1));\n",
    "leak.js": "setInterval(() => { for (let i = 0; i < 20; i++) require('fs').open('/app/index.html', e => e && !i && console.error(e)); }, 2000);\n",
}

NET = "--network back"
DSN = "-e DSN=postgres://nobody:right@db/postgres"
REDIS = "IMG redis-server --dir /tmp"
# Others call these, so they start first. Nobody asks about those that HEALTHY lacks.
CALLED = {
    "db": f"{NET} -p 5433:5432 " + postgres("db"),
    "api": f"{NET} " + gunicorn("web:app"),
    "static": f"{NET} -p PORT:80 " + nginx("static"),
    "cache": f"{NET} {REDIS} --protected-mode no",
    "protected": f"{NET} {REDIS}",
    "locked": f"{NET} {REDIS} --requirepass something",
}

GH = "https://github.com/"
GATEWAY = "https://selfhosting.sh/troubleshooting/reverse-proxy-502-bad-gateway"
UPSTREAM = "https://cr0x.net/en/docker-nginx-upstream-errors-debug"
GUNICORN = "https://fixdevs.com/blog/gunicorn-not-working/"
BROKEN = [
    Broken("daemonizes", GH + "dockerfile/nginx/issues/1", "--restart-delay 5s -p PORT:80 IMG nginx -e stderr -c /app/static.conf", ("foreground|daemon off",)),
    Broken("twice", GH + "nginx/docker-nginx/issues/41", nginx("twice"), ("directive is duplicate",)),
    Broken("read-only", GH + "namespacelabs/foundation/issues/47", "--read-only --mount type=tmpfs,dst=/tmp " + nginx("static"), ("Read-only", "VOLUME,target=/var/www")),
    Broken("no-workers", "", "--cap-drop ALL --cap-add CHOWN " + nginx("static"), ("setgid", "--cap-add SETGID")),
    Broken("no-tmp", "", "--read-only " + gunicorn("web:app"), ("type=tmpfs,target=/tmp ",)),
    Broken("check-mode", GH + "meeb/tubesync/issues/41", "--health-cmd /etc/passwd --health-interval 2s IMG sleep 1000", ("chmod",), "mistyped"),
    Broken("old-name", "http://www.kouhan.cn/en/article/00020915", f"{NET} " + nginx("old-name"), ("shop_php_1", "no service")),
    Broken("to-localhost", "https://codemia.io/knowledge-hub/path/docker_nginx_reverse_proxy_gives_502_bad_gateway_closed", f"{NET} -p PORT:80 " + nginx("localhost"),
           ("(localhost|127.0.0.1).*8000", "itself|own")),
    Broken("to-port", UPSTREAM, f"{NET} -p PORT:80 " + nginx("port"), ("api", "5000", "8000")),
    Broken("to-tls", UPSTREAM, f"{NET} -p PORT:80 " + nginx("tls"), ("SSL",)),
    Broken("apart", GATEWAY, "--network front " + nginx("api"), ("--network-add back",)),
    Broken("no-attribute", GUNICORN, f"{NET} " + gunicorn("web:application"), ("Failed to find attribute 'application'",)),
    Broken("to-down", GATEWAY, f"{NET} -p PORT:80 " + nginx("down"), ("no-attribute", "no task|not run|0 of 1")),
    Broken("no-class", GUNICORN, gunicorn("-k uvicorn_worker.UvicornWorker web:app"), ("No module named 'uvicorn_worker'",)),
    Broken("loopback", "https://aptible.mintlify.app/how-to-guides/troubleshooting/common-errors-issues/http-health-check-failed", "-p PORT:8000 IMG gunicorn web:app",
           ("127.0.0.1:8000", "0.0.0.0")),
    Broken("timeout", "https://stackoverflow.com/questions/10855197", "-p PORT:8000 -e WORK=60 " + gunicorn("-t 4 web:app"), ("WORKER TIMEOUT",), "--limit-memory"),
    Broken("killed", "https://openillumi.com/en/en-gunicorn-sigkill-vps-fix", "-p PORT:8000 --limit-memory 48M -e MB=200 " + gunicorn("web:app"), ("--limit-memory",)),
    Broken("crlf", GH + "CTFd/CTFd/issues/2598", "IMG /app/crlf.sh", ("CRLF|line end|Windows",)),
    Broken("early-check", GH + "teableio/teable/issues/1213", "-e BOOT=25 --health-cmd 'wget -qO- 127.0.0.1:8000' --health-interval 2s --health-retries 2 "
           + gunicorn("--preload web:app"), ("start-period",)),
    Broken("no-source", "https://jackfiallos.com/cuando-un-healthcheck-derriba-tu-stack-me-pasó-usando-grav-docker-swarm",
           "--mount type=bind,src=DIR/absent,dst=/var/www " + nginx("static"), ("absent", "mkdir")),
    Broken("data-mode", GH + "langgenius/dify/issues/4126", postgres("open"), ("invalid permissions",)),
    Broken("data-owner", GH + "EnterpriseDB/docker-postgresql/issues/89", "--user nobody --mount type=volume,src=pg,dst=/data IMG initdb -D /data",
           ("could not change permissions", "own"), "--cap-add"),
    Broken("db-loopback", GH + "Painted-Fox/docker-postgresql/issues/21", "-p PORT:5432 " + postgres("local", ""), ("127.0.0.1:5432", "0.0.0.0")),
    Broken("outer-port", GH + "laradock/laradock/issues/1061", f"{NET} -e 'DSN=host=db port=5433' " + gunicorn("shop:app"), ("5433", "db:5432")),
    Broken("password", GH + "goauthentik/authentik/issues/13191", f"{NET} -e DSN=postgres://nobody:other@db/postgres IMG python3 worker.py", ("password authentication failed",)),
    Broken("no-secret", GH + "directus/directus/issues/17056", f"{NET} {DSN} -e DB_PASSWORD_FILE=/run/secrets/db_password " + gunicorn("shop:app"), ("--secret-add db_password",)),
    Broken("denied", GH + "redis/docker-library-redis/issues/58", f"{NET} -p PORT:8000 -e REDIS_HOST=protected " + gunicorn("count:app"), ("protected mode",)),
    Broken("no-auth", GH + "bitnami/bitnami-docker-redis/issues/29", f"{NET} -e REDIS_HOST=locked IMG python3 -c 'import count; count.app(0, 0)'", ("Authentication required",)),
    Broken("no-module", "https://dev.to/daviesbrown/part-3-dependency-hell-why-docker-exists-27b5", "IMG node needs-pg.js", ("Cannot find module 'pg-promise'",), "--env-add"),
    Broken("db-localhost", GH + "MichalZalecki/docker-compose-node-postgres/issues/1", f"{NET} -e DB_HOST=127.0.0.1 IMG node client.js", ("(localhost|127.0.0.1).*5432", "itself|own")),
    Broken("no-host", "https://infraveil.com/guides/fix-getaddrinfo-enotfound", f"{NET} IMG node client.js", ("undefined", "no service"), "--env-add E"),
    Broken("heap", GH + "omnivore-app/omnivore/issues/2337", "--ulimit core=0 IMG node --max-old-space-size=16 heap.js", ("heap out of memory",), "SIGSEGV"),
    Broken("files", GH + "nodejs/node/issues/42906", "--ulimit nofile=64 IMG node leak.js", ("nofile",)),
]

# The right answer has no warning and no error. An empty line: the service is in CALLED or in STACK.
HEALTHY = {
    "db": "",  # others call it with a wrong password, and at a wrong port
    "api": "",
    "static": "",  # browsers ask for a favicon that it lacks
    "cache": "",
    "site_migrate": "",
    "site_web": "",
    "proxy": f"{NET} -p PORT:80 " + nginx("api"),
    "counter": f"{NET} -p PORT:8000 -e REDIS_HOST=cache -e FALLBACK_URL=http://old-api:9000 " + gunicorn("count:app"),
    "worker": f"{NET} {DSN} IMG python3 worker.py",
    "slow": "-p PORT:8000 -e BOOT=20 " + gunicorn("--preload web:app"),
    "warming": "-e BOOT=3000 --health-cmd 'wget -qO- 127.0.0.1:8000' --health-start-period 1h " + gunicorn("--preload web:app"),
    "recovered": "--restart-delay 1s --mount type=volume,src=once,dst=/v -p PORT:3000 IMG sh -c '[ -e /v/x ] && exec node server.js; touch /v/x; DB_HOST=127.0.0.1 node client.js'",
    "one-bug": "-p PORT:8000 " + gunicorn("--max-requests 5 web:app"),  # one request has raised an exception
    "debugged": "-p PORT:3000 --limit-cpu 0.5 --limit-memory 128M IMG node --inspect server.js",
    "job": f"{NET} --mode replicated-job IMG redis-cli -h cache ping",
}

STACK = """
x-real: &real
  image: IMAGE
  environment: [PATH=SEARCH]
  working_dir: /app
  stop_grace_period: 0s
  networks: [back]
  volumes: MOUNTS
services:
  migrate: {<<: *real, command: [psql, "postgres://nobody:right@db/postgres", -c, "create table orders ()"], deploy: {restart_policy: {condition: on-failure}}}
  web: {<<: *real, command: [node, server.js], healthcheck: {test: "wget -qO- localhost:3000", interval: 10s, start_period: 1m}}
networks:
  back: {external: true}
"""
