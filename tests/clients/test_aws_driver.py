# SPDX-License-Identifier: GPL-2.0-or-later
"""mesh-machine-aws with Debian's aws, against support/mock_ec2.py on the loopback of a namespace without links."""
import base64
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from cloud import CLUSTER, KEY, LOST, PASS, REFUSED, SECRET, UNKNOWN
from machines import Machine, Network
from meshlab import ROOT, run
from mock_ec2 import EC2, REGION, start_moto

ANYONE = "0.0.0.0/0"


@pytest.fixture(scope="module")
def place(machine: None) -> Iterator[Machine]:
    with Network() as network:
        made = network.machine("client")
        start_moto(made)
        yield made


@pytest.fixture
def cloud(place: Machine) -> Iterator[EC2]:
    made = EC2(place)
    yield made
    assert not any(made.faults.values())
    assert set(made.operations) <= set(re.findall(r'"ec2:(\w+)"', Path(ROOT, "docs/operations/clouds.md").read_text())), "the manual's policy"


def opened(cloud: EC2) -> set[str]:
    """The rules for addresses. It checks that the only other one is for the group's members."""
    [group] = cloud.groups()
    assert [g.text for g in group.findall("ipPermissions/item[ipProtocol='-1']/groups/item/groupId")] == [group.findtext("groupId")]
    return {f"{r.findtext('fromPort')}-{r.findtext('toPort')}/{r.findtext('ipProtocol')} {source.text}"
            for r in group.findall("ipPermissions/item") for source in r.findall("ipRanges/item/cidrIp")}


def launch_by_hand(cloud: EC2, tag: str) -> str:
    return cloud.ask("RunInstances", ImageId="ami-00000001", MinCount="1", MaxCount="1", TagSpecification_1_ResourceType="instance",
                     TagSpecification_1_Tag_1_Key=tag, TagSpecification_1_Tag_1_Value=CLUSTER).findtext(".//instanceId", "")


def test_create_list_remove(cloud: EC2) -> None:
    made = cloud.create("no", {"image": "debian-12"}, Pool="web", Token="1" * 32)
    [instance] = cloud.instances()
    assert made == {"ID": instance.findtext("instanceId"), "Name": "no", "Cluster": CLUSTER, "Pool": "web", "Token": "1" * 32, "State": "running",
                    "Address": instance.findtext("ipAddress"), "PrivateAddress": instance.findtext("privateIpAddress"), "User": "admin"}
    sent = cloud.launches["1" * 32][0]
    assert sent.items() >= {"ImageId": "ami-00000002", "MetadataOptions.HttpTokens": "required", "MetadataOptions.HttpPutResponseHopLimit": "1",
                            "BlockDeviceMapping.1.DeviceName": "/dev/xvda", "BlockDeviceMapping.1.Ebs.DeleteOnTermination": "true",
                            "SecurityGroupId.1": cloud.groups()[0].findtext("groupId")}.items()
    config = base64.b64decode(sent["UserData"]).decode()
    read = run("/usr/bin/python3", "-c", "import sys, yaml; c = yaml.safe_load(sys.stdin); print(c['hostname'], *c['ssh_authorized_keys'])", stdin=config)
    assert config.startswith("#cloud-config\n") and read.stdout == f"no {KEY}\n"
    assert opened(cloud) == {f"{rule} {ANYONE}" for rule in ("22-22/tcp", "80-80/tcp", "443-443/tcp", "3-4/icmp")}
    assert cloud.create("no") == made and cloud.call("list") == {"Machines": [made]}
    assert cloud.call("remove") == {} and cloud.groups()

    cloud.lag, cloud.faults["TerminateInstances"] = 2, ["InvalidInstanceID.NotFound", LOST]
    for gone in made["ID"], made["ID"], "i-0123456789abcdef0":
        assert cloud.call("remove", ID=gone) == {} and not cloud.instances()
    assert cloud.call("list") == {"Machines": []}
    cloud.faults["DeleteSecurityGroup"] = ["DependencyViolation", LOST]
    assert cloud.call("remove") == {} and not cloud.groups()
    assert not cloud.ask("DescribeVolumes", Filter_1_Name="tag-key", Filter_1_Value_1="mesh.cluster").findall("volumeSet/item")


def test_options_and_credentials(cloud: EC2) -> None:
    assert "InvalidInstanceType" in cloud.create("a", {"type": "t9.tiny"}, REFUSED)
    assert "has no image debian-3" in cloud.create("a", {"image": "debian-3"}, REFUSED)
    assert not cloud.groups()
    del cloud.env["AWS_DEFAULT_REGION"]
    assert "no region is set" in cloud.create("a", rc=REFUSED)
    (cloud.home / ".aws").mkdir(exist_ok=True)
    (cloud.home / ".aws/config").write_text(f"[default]\nregion = {REGION}\noutput = table\n")
    options = {"type": "t4g.small", "image": "debian-12"}
    assert cloud.call("list", options, Describe=True) == {
        "Distribution": "debian 12", "PrivateRanges": [],
        "Machines": [], "Size": {"CPUs": 2, "MemoryBytes": 2 << 30, "Architecture": "aarch64"}, "Options": {**options, "region": REGION}}
    cloud.env["AWS_SESSION_TOKEN"] = SECRET + "\r"  # aws quotes the header that it cannot send
    assert "***" in cloud.create("a", rc=REFUSED)
    del cloud.env["AWS_ACCESS_KEY_ID"]
    assert "Unable to locate credentials" in cloud.create("a", rc=REFUSED)


def test_a_subnet_of_another_vpc(cloud: EC2) -> None:
    vpc = cloud.ask("CreateVpc", CidrBlock="10.9.0.0/16").findtext(".//vpcId", "")
    subnet = cloud.ask("CreateSubnet", VpcId=vpc, CidrBlock="10.9.1.0/24").findtext(".//subnetId", "")
    mine = cloud.ask("CreateSecurityGroup", GroupName="mine", GroupDescription="x", VpcId=vpc).findtext("groupId", "")
    cloud.ask("CreateSecurityGroup", GroupName=f"mesh-{CLUSTER}", GroupDescription="in the default VPC")
    cloud.ask("CreateInstanceProfile", "iam", InstanceProfileName="managers")
    made = cloud.create("a", {"subnet": subnet, "security-group": mine, "instance-profile": "managers", "type": "t4g.small", "image": "debian-12", "user": "me"})
    [instance] = cloud.instances()
    assert "PrivateRanges" not in cloud.call("list", {"subnet": subnet}, Describe=True)
    assert "172.31.0.0/20" in cloud.call("list", Describe=True)["PrivateRanges"]
    assert made["Address"] == made["PrivateAddress"] and made["Address"].startswith("10.9.1.") and made["User"] == "me"
    assert instance.findtext("iamInstanceProfile/arn", "").endswith("/managers") and instance.findtext("imageId") == "ami-00000003"
    assert {g.text for g in instance.findall("groupSet/item/groupId")} == {g.findtext("groupId") for g in cloud.groups() if g.findtext("vpcId") == vpc}


def test_concurrent_creates(cloud: EC2) -> None:
    a, again, b = cloud.race(["a", "a", "b"], "CreateSecurityGroup", "AuthorizeSecurityGroupIngress", "RunInstances")
    assert a == again != b and len(cloud.instances()) == 2 and len(opened(cloud)) == 4


def test_a_token_gives_one_instance(cloud: EC2) -> None:
    cloud.faults.update(CreateSecurityGroup=[LOST], AuthorizeSecurityGroupIngress=["InvalidGroup.NotFound", LOST],
                        RunInstances=["InvalidGroup.NotFound", "RequestLimitExceeded", LOST])
    made = cloud.create("a")
    cloud.lag, cloud.without_address = 2, 1
    assert cloud.create("a", {"image": "ami-00000001"}) == made and len(cloud.instances()) == 1
    cloud.ask("StopInstances", InstanceId_1=made["ID"])
    assert "is stopped" in cloud.create("a", rc=UNKNOWN)
    cloud.ask("TerminateInstances", InstanceId_1=made["ID"])
    assert "was terminated: Client.UserInitiatedShutdown" in cloud.create("a", rc=REFUSED)
    assert cloud.create("a", Token="2" * 32)["ID"] != made["ID"]


@pytest.mark.parametrize("faults, rc", [(["VcpuLimitExceeded"], REFUSED), (["InsufficientInstanceCapacity"], REFUSED), (["RequestLimitExceeded"] * 6, REFUSED),
                                        (["IdempotentInstanceTerminated"], REFUSED), ([LOST, "VcpuLimitExceeded"], UNKNOWN)])
def test_refused_or_unknown(cloud: EC2, faults: list[str], rc: int) -> None:
    cloud.faults["RunInstances"] = faults.copy()
    assert re.search(f"{faults[-1]}|was terminated", cloud.create("a", rc=rc))
    assert len(cloud.instances()) == (rc == UNKNOWN)


def test_the_users_error_format_does_not_count(cloud: EC2) -> None:
    """Debian 12's aws has no such setting, so the wrapper also records what it gets."""
    wrapper = cloud.home / "bin/aws"
    wrapper.write_text(wrapper.read_text().replace("exec ", f'echo "$AWS_CLI_ERROR_FORMAT" >{cloud.home}/format\nexec '))
    cloud.env["AWS_CLI_ERROR_FORMAT"] = "json"
    cloud.faults["DescribeInstances"] = ["RequestLimitExceeded"]
    assert cloud.call("list") == {"Machines": []}
    assert (cloud.home / "format").read_text() == "legacy\n"


def test_a_list_is_whole_or_an_error(cloud: EC2) -> None:
    ids = {launch_by_hand(cloud, "mesh.cluster") for _ in range(7)}
    cloud.faults["DescribeInstances"] = [PASS, "UnauthorizedOperation", PASS, "RequestLimitExceeded"]
    assert "UnauthorizedOperation" in cloud.call("list", rc=REFUSED)
    assert {m["ID"] for m in cloud.call("list")["Machines"]} == ids


def test_what_others_own_stays(cloud: EC2) -> None:
    other = launch_by_hand(cloud, "Name")
    cloud.ask("CreateSecurityGroup", GroupName=f"mesh-{CLUSTER}", GroupDescription="x")
    assert "does not have the tag" in cloud.call("remove", rc=REFUSED, ID=other)
    assert "exists without the tag" in cloud.create(CLUSTER, rc=REFUSED)
    assert cloud.call("remove") == {} and len(cloud.instances()) == len(cloud.groups()) == 1


def test_later_machines_open_only_what_they_name(cloud: EC2) -> None:
    cloud.create("a", {"ssh-from": "198.51.100.7/24", "ports": "53/udp"})
    cloud.create("b", {"ports": "8000-8099,53/udp"})
    assert opened(cloud) == {"22-22/tcp 198.51.100.0/24", f"8000-8099/tcp {ANYONE}", f"53-53/udp {ANYONE}", f"3-4/icmp {ANYONE}"}
