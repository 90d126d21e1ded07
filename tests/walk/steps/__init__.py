# SPDX-License-Identifier: GPL-2.0-or-later
"""The function of each kind of step. A step names what it is bound to harm, and leaves the machines as it has found them."""
from collections.abc import Callable

from ..plan import ENCRYPT, Step
from ..world import World
from . import data, encryption, machines, programs, releases

STEPS: dict[str, Callable[[World, Step], None]] = {
    "deploy": releases.deploy_changed,
    "deploy broken": releases.deploy_broken,
    "deploy elsewhere": releases.deploy_elsewhere,
    "name other data": releases.name_other_data,
    "deploy a second stack": releases.deploy_second_stack,
    "roll back": releases.roll_back,
    "scale": releases.scale,
    "scale to 0 and back": releases.scale_to_0_and_back,
    "skip a member": releases.skip_member,
    "remove": releases.remove,
    "order": programs.order,
    "outage": programs.outage,
    "move": data.move,
    "prune": data.prune,
    "back up": data.back_up,
    "restore a stack": data.restore_stack,
    "drill": data.drill,
    "restore everything": data.restore_everything,
    "drain": machines.drain,
    "reboot": machines.reboot,
    "stop a daemon": machines.stop_daemon,
    "kill a daemon": machines.kill_daemon,
    "cut off": machines.cut_off,
    "power cut": machines.power_cut,
    "lose a name server": machines.lose_name_server,
    "upgrade": machines.upgrade,
    ENCRYPT: encryption.change,
}
