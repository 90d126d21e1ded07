# SPDX-License-Identifier: GPL-2.0-or-later
"""Images with the docker client: removing, images that containers still need, archives of several formats."""
import os
import socket
import subprocess
import threading

import pytest

from meshlab import IMAGE, IMAGE2, IMAGES, UnixHTTP


@pytest.fixture
def node(lab):
    """docker on n3. Its containers and images are restored afterwards."""
    yield lambda *args, **kw: lab.docker(3, *args, **kw)
    for cid in lab.docker(3, "ps", "-aq", "--filter", "is-task=false").stdout.split():
        lab.docker(3, "rm", "-f", cid, rc=None)
    lab.docker(3, "image", "prune", "-f")
    lab.docker(3, "load", "-i", IMAGES)


def test_an_image_in_use_keeps_its_files(node):
    image = node("image", "inspect", "-f", "{{.Id}}", IMAGE2).stdout.strip()
    node("run", "-d", "--name", "runs", IMAGE2, "sleep", "1000")
    node("create", "--name", "later", IMAGE2, "cat", "/etc/passwd")
    assert "(must force) - container" in node("rmi", IMAGE2, rc=1).stderr
    assert "(cannot be forced) - image is being used by running container" in node("rmi", "-f", image, rc=1).stderr
    # Its name can be removed; the running container keeps its files.
    assert node("rmi", "-f", IMAGE2).stdout == f"Untagged: {IMAGE2}\n"
    assert node("exec", "runs", "cat", "/etc/passwd").stdout.startswith("root:")
    assert node("images", "-q", "--no-trunc", "--filter", "dangling=true").stdout.split() == [image]
    assert "Total reclaimed space: 0B" in node("image", "prune", "-f").stdout
    node("rm", "-f", "runs")
    # A created container can still start after its image was removed.
    assert f"Deleted: {image}" in node("rmi", "-f", image).stdout
    assert image not in node("images", "-aq", "--no-trunc").stdout
    assert node("start", "-a", "later").stdout.startswith("root:")
    assert "No such image" in node("run", "--pull", "never", IMAGE2, rc=125).stderr


def test_a_compressed_archive_loads(node, tmp_path):
    packed = tmp_path / "app.tar.gz"
    with open(packed, "wb") as f:
        subprocess.run(["gzip", "-c", IMAGES], stdout=f, check=True)
    node("rmi", "-f", IMAGE, IMAGE2)
    assert node("load", "-i", packed).stdout.splitlines()[-2:] == [f"Loaded image: {IMAGE}", f"Loaded image: {IMAGE2}"]
    packed.write_bytes(packed.read_bytes()[:100000])
    said = node("load", "-i", packed, rc=1).stderr
    assert "unexpected end of file" in said and "mesh-load" not in said and ".tmp-" not in said


def relay(path, to):
    """Passes each connection to path on to another socket, as a tunnel to another machine would."""
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(path)
    listener.listen()

    def copy(a, b):
        while data := a.recv(65536):
            b.sendall(data)
        b.shutdown(socket.SHUT_WR)

    def serve():
        while True:
            near, far = listener.accept()[0], socket.socket(socket.AF_UNIX)
            far.connect(to)
            for ends in (near, far), (far, near):
                threading.Thread(target=copy, args=ends, daemon=True).start()

    threading.Thread(target=serve, daemon=True).start()


def test_the_daemon_reads_a_file_that_its_client_has_open(lab, node, tmp_path):
    def lend(fd, path=IMAGES):
        st = os.stat(path)
        name = "-".join(f"{x:x}" for x in (st.st_dev, st.st_ino, st.st_size, *divmod(st.st_ctime_ns, 10**9)))
        c = UnixHTTP(lab.rows[3]["socket"], timeout=120)
        c.request("POST", f"/_mesh/images/load?fd={fd}&file={name}")
        r = c.getresponse()
        return r.status, r.read().decode()

    node("rmi", "-f", IMAGE, IMAGE2)
    with open(IMAGES, "rb") as f, open(tmp_path / "other", "wb") as other:
        for fd, path in (f.fileno(), tmp_path / "other"), (other.fileno(), tmp_path / "other"), (other.fileno(), IMAGES), (-1, IMAGES), (9999, IMAGES):
            status, said = lend(fd, path)
            assert status == 409 and "send it to /images/load" in said, (fd, path)
        status, said = lend(f.fileno())
        assert status == 200 and f"Loaded image: {IMAGE}" in said
    # meshctl sends the file only if it must.
    relay(str(tmp_path / "far.sock"), lab.rows[3]["socket"])
    for host, sent in (lab.rows[3]["socket"], False), (str(tmp_path / "far.sock"), True):
        node("rmi", "-f", IMAGE, IMAGE2)
        said = lab.meshctl(0, "-H", f"unix://{host}", "--debug", "load", "-i", IMAGES, timeout=120)
        assert f"Loaded image: {IMAGE}\n" in said.stdout and ("< 409" in said.stderr) == sent, said


def test_a_platform_that_is_none_is_refused(node):
    assert "invalid platform" in node("pull", "--platform", "linux/arm64/v8/x", "127.0.0.1:1/x", rc=1).stderr
