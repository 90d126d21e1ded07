# SPDX-License-Identifier: GPL-2.0-or-later
"""The packages of ufw and firewalld. Tests unpack them in a copy of the machine only."""
import os
import shutil
import subprocess


def download_firewalls(path: str) -> str:
    """Fills the directory with the packages that ufw and firewalld need here, and returns it. It stays empty without a mirror."""
    os.makedirs(f"{path}/partial", exist_ok=True)
    subprocess.run(["apt-get", "install", "-y", "--download-only", "--no-install-recommends", "-o", f"Dir::Cache::archives={path}", "ufw", "firewalld"],
                   capture_output=True)
    shutil.rmtree(f"{path}/partial")
    if os.path.exists(f"{path}/lock"):
        os.unlink(f"{path}/lock")
    return path
