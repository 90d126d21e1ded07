# SPDX-License-Identifier: GPL-2.0-or-later
"""pebble_front.py ADDRESS PORT ACME_PORT DNS_ADMIN_PORT CERTIFICATE KEY

Stands before pebble, and lists a challenge without a token first in each authorization. Under /dns it is a DNS provider with the API of
acmeproxy, for the user "me" with the password "a b$c". The directory /busy asks its clients to wait for two days.
"""
import base64
import http.client
import http.server
import json
import socketserver
import ssl
import sys

address, port, acme_port, dns_port, certificate, key = sys.argv[1:]
trusted = ssl.create_default_context(cafile=certificate)


class Front(http.server.BaseHTTPRequestHandler):
    def reply(self, status: int, headers: list[tuple[str, str]], body: bytes) -> None:
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() not in ("content-length", "transfer-encoding"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def set_record(self, sent: bytes) -> None:
        if self.headers["Authorization"] != "Basic " + base64.b64encode(b"me:a b$c").decode():
            return self.reply(401, [], b"")
        record, dns = json.loads(sent), http.client.HTTPConnection(address, int(dns_port))
        dns.request("POST", "/set-txt" if self.path == "/dns/present" else "/clear-txt", json.dumps({"host": record["fqdn"], "value": record["value"]}))
        self.reply(dns.getresponse().status, [], sent)

    def do_GET(self) -> None:
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path.startswith("/dns/"):
            return self.set_record(sent)
        if self.path == "/busy":
            problem = {"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many orders " * 40 + "today"}
            return self.reply(429, [("Content-Type", "application/problem+json"), ("Retry-After", "172800")], json.dumps(problem).encode())
        pebble = http.client.HTTPSConnection(address, int(acme_port), context=trusted)
        pebble.request(self.command, self.path, sent, dict(self.headers))
        answer = pebble.getresponse()
        body = answer.read()
        if b'"challenges"' in body:
            authorization = json.loads(body)
            authorization["challenges"].insert(0, {"type": "future-01", "status": "pending", "url": f"https://{address}/", "more": [{"type": "http-01"}]})
            body = json.dumps(authorization).encode()
        self.reply(answer.status, answer.getheaders(), body)

    do_POST = do_GET


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(certificate, key)
socketserver.ThreadingTCPServer.allow_reuse_address = True
server = socketserver.ThreadingTCPServer((address, int(port)), Front)
server.socket = tls.wrap_socket(server.socket, server_side=True)
server.serve_forever()
