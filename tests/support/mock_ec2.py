# SPDX-License-Identifier: GPL-2.0-or-later
"""EC2 as moto plays it, behind a proxy that adds what EC2 documents and moto lacks: client tokens, short pages, lists that lag."""
import http.client
import json
import re
import subprocess
from urllib.parse import parse_qsl, urlencode
from xml.etree import ElementTree

from clients import program
from cloud import SECRET, Cloud, Reply, Request
from machines import Machine
from meshlab import wait_for

PORT = 5000
REGION = "eu-central-1"
DEBIAN = "136693071363"
STATUS = {"RequestLimitExceeded": 503, "InsufficientInstanceCapacity": 500, "InternalError": 500, "UnauthorizedOperation": 403}
IMAGES = {"ami-00000001": (DEBIAN, "debian-12-amd64-20250101-1"), "ami-00000002": (DEBIAN, "debian-12-amd64-20250601-2"),
          "ami-00000003": (DEBIAN, "debian-12-arm64-20250601-2"), "ami-00000004": (DEBIAN, "debian-12-backports-amd64-20250701-3"),
          "ami-00000005": ("111111111111", "debian-12-amd64-20990101-1"), "ami-00000006": (DEBIAN, "debian-13-amd64-20250901-4")}


def start_moto(place: Machine) -> None:
    images = place.network.folder / "images.json"
    images.write_text(json.dumps([
        {"ami_id": ami, "owner_id": owner, "name": name, "description": name, "state": "available", "public": True, "root_device_type": "ebs",
         "root_device_name": "/dev/xvda", "architecture": "arm64" if "arm64" in name else "x86_64"} for ami, (owner, name) in IMAGES.items()]))
    place.spawn(program("moto_server"), "-H", "127.0.0.1", "-p", str(PORT), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                env={"PATH": "/usr/bin", "HOME": str(place.network.folder), "MOTO_AMIS_PATH": str(images), "AWS_EC2_METADATA_DISABLED": "true"})
    wait_for(lambda: place.dial("127.0.0.1", PORT) == "open", 60, "moto")


class EC2(Cloud):
    driver, program = "aws", "aws"

    def __init__(self, place: Machine):
        super().__init__(place)
        self.env.update(AWS_ENDPOINT_URL=self.url, AWS_ACCESS_KEY_ID="MADEUPKEY", AWS_SECRET_ACCESS_KEY=SECRET, AWS_DEFAULT_REGION=REGION,
                        AWS_EC2_METADATA_DISABLED="true")
        self.lag = 0  # so many lists of instances are empty
        self.without_address = 0  # so many have no public addresses
        self.launches: dict[str, tuple[dict[str, str], Reply]] = {}  # by client token
        self.moto({}, path="/moto-api/reset")

    def moto(self, form: dict[str, str], service: str = "ec2", path: str = "/") -> Reply:
        connection = http.client.HTTPConnection("127.0.0.1", PORT)
        with self.place.connected("127.0.0.1", PORT, seconds=120) as connection.sock:
            connection.request("POST", path, urlencode(form), {
                "Content-Type": "application/x-www-form-urlencoded",
                "Authorization": f"AWS4-HMAC-SHA256 Credential=MADEUPKEY/20250101/{REGION}/{service}/aws4_request, SignedHeaders=host, Signature=0"})
            response = connection.getresponse()
            return response.status, response.read()

    def ask(self, action: str, service: str = "ec2", **fields: str) -> ElementTree.Element:
        """Asks moto itself. "_" in a field's name stands for "."."""
        status, body = self.moto({"Action": action, **{k.replace("_", "."): v for k, v in fields.items()}}, service)
        assert status == 200, body
        return ElementTree.fromstring(re.sub(rb' xmlns="[^"]*"', b"", body))

    def instances(self) -> list[ElementTree.Element]:
        return [i for i in self.ask("DescribeInstances").findall(".//instancesSet/item") if i.findtext("instanceState/name") != "terminated"]

    def groups(self) -> list[ElementTree.Element]:
        return [g for g in self.ask("DescribeSecurityGroups").findall("securityGroupInfo/item") if g.findtext("groupName") != "default"]

    def operation(self, request: Request) -> str:
        return dict(parse_qsl(request.body.decode()))["Action"]

    def error(self, code: str) -> Reply:
        return STATUS.get(code, 400), f"<Response><Errors><Error><Code>{code}</Code><Message>no</Message></Error></Errors></Response>".encode()

    def answer(self, request: Request) -> Reply:
        form = dict(parse_qsl(request.body.decode(), keep_blank_values=True))
        if form["Action"] == "RunInstances":
            return self.launch(form)
        if form["Action"] != "DescribeInstances":
            return self.moto(form)
        if self.lag:
            self.lag -= 1
            return 200, b"<DescribeInstancesResponse><reservationSet/></DescribeInstancesResponse>"
        status, body = self.moto({**form, "MaxResults": "5"})
        if self.without_address:
            self.without_address -= 1
            body = re.sub(rb"<ipAddress>.*?</ipAddress>", b"", body)
        return status, body

    def launch(self, form: dict[str, str]) -> Reply:
        if earlier := self.launches.get(form["ClientToken"]):
            return earlier[1] if earlier[0] == form else self.error("IdempotentParameterMismatch")
        reply = self.moto(form)
        if reply[0] == 200:
            self.launches[form["ClientToken"]] = form, reply
        return reply
