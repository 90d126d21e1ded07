# SPDX-License-Identifier: GPL-2.0-or-later
"""The walk: a seed draws stacks and steps, which run on three or four real nodes under clients that never rest (docs/internals/walk.md).

    pure          stacks, plan, pairs, shorten, violations; the properties rows, traffic and secrecy
    the site      computer, site, clients, user
    one seed      world, steps/, settle (truth), remedies (advice), leftovers, run
"""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "support"))
