# SPDX-License-Identifier: GPL-2.0-or-later
"""Property 3, as the webhook sees it: a lasting failure is posted, and a healthy cluster posts nothing."""
from typing import Any

from .stacks import Stack
from .traffic import EVERYTHING
from .world import World

POSTED_WITHIN_S = 240


def alarms(w: World, since: float) -> list[tuple[float, Any]]:
    """The time and body of each warning and error, except those that the walk expects."""
    def is_expected(body: Any) -> bool:
        return w.is_expected(f"{body['Subject'].split()[-1]}: {body['Cause']}: {body['Plain']}")

    posts = [(r.at - w.site.began, r.body) for r in w.site.webhook.requests if r.method == "POST"]
    return [(at, body) for at, body in posts if at > since and body["State"] in ("warning", "error") and not is_expected(body)]


def posted_about(w: World, stack: Stack, since: float) -> bool:
    """An alarm that is still open counts too."""
    open_alarms: dict[str, Any] = {}
    for r in w.site.webhook.requests:
        if r.method == "POST" and r.body["State"] == "resolved":
            open_alarms.pop(r.body["Subject"], None)
        elif r.method == "POST" and r.at - w.site.began <= since:
            open_alarms[r.body["Subject"]] = r.body
    return any(f"{stack.name}_" in body["Plain"] for at, body in alarms(w, 0) if at > since or body in open_alarms.values())


def check_alarms(w: World, since: float) -> None:
    """Trouble in a stack may be told of any of its services, since they call each other."""
    for at, body in alarms(w, since):
        harmed = {name for t in w.troubles if t.began <= at <= t.ended + POSTED_WITHIN_S for name in t.harmed}
        if EVERYTHING not in harmed and not any(name.partition("_")[0] + "_" in body["Plain"] for name in harmed):
            w.report("truth", f"a healthy cluster has posted at {at:.0f} s: {' '.join(body['Plain'].split())}")
