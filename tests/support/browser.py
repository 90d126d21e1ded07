# SPDX-License-Identifier: GPL-2.0-or-later
"""Chromium for tests, driven over a pipe by its DevTools protocol. Clicks and keys are real input events.

Chromium and `meshctl dashboard` run in the namespace of a lab's client, so they reach nothing but the lab.
"""
import base64
import json
import os
import select
import signal
import subprocess
import tempfile
import time
from typing import Any

from machines import Network
from meshlab import MESHCTL, PATIENCE, SLOW, wait_for

FLAGS = ["--headless", "--no-sandbox", "--no-zygote", "--disable-gpu", "--remote-debugging-pipe", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-extensions", "--disable-crash-reporter", "--disable-dev-shm-usage", "--no-proxy-server",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--password-store=basic", "--hide-scrollbars", "--lang=en-US"]
KEYS = {"Enter": 13, "Escape": 27, "Tab": 9, "ArrowRight": 39, "ArrowDown": 40}
# The elements in view that match a selector, and have a text if one is given. An open dialog hides the rest.
FIND = """((selector, text) => [...(document.querySelector('dialog[open]') ?? document).querySelectorAll(selector)].filter(e =>
  e.getClientRects().length && (text === null || e.textContent.trim() === text || e.getAttribute('aria-label') === text)))"""
# The page may move between a look at an element and the click. This keeps a click from all other elements, and notes whether it has hit.
AIM = """(wanted => {
  window.aim?.abort();
  window.aim = Object.assign(new AbortController(), {missed: true});
  for (const type of ['mousedown', 'click']) addEventListener(type, event => {
    if (!wanted().some(e => e.contains(event.target))) event.preventDefault(), event.stopImmediatePropagation();
    else if (type === 'click') aim.missed = false, aim.abort();
  }, {capture: true, signal: aim.signal});
})"""


def in_client(lab: Any) -> list[str]:
    """Runs a program in the client's namespace, of a Lab or of Network.lan. It is killed if the tests are."""
    prefix = "" if isinstance(lab, Network) else "mesh-"
    return ["setpriv", "--pdeathsig", "KILL", "nsenter", f"--net=/run/netns/{prefix}{lab.name}-client"]


class Browser:
    def __init__(self, lab: Any) -> None:
        self.profile = tempfile.TemporaryDirectory(dir=lab.env["HOME"], ignore_cleanup_errors=True)
        # Chromium reads commands from descriptor 3 and answers on 4.
        self.process = subprocess.Popen([*in_client(lab), "sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >/dev/null', "sh",
                                         "chromium", *FLAGS, f"--user-data-dir={self.profile.name}", "about:blank"], env=dict(os.environ, HOME=self.profile.name),
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, start_new_session=True)
        self.serial, self.unread, self.session = 0, b"", ""
        self.problems: list[str] = []  # exceptions of the page, and what its content policy has refused
        tab = wait_for(lambda: [t for t in self.call("Target.getTargets")["targetInfos"] if t["type"] == "page"], 30, "Chromium's tab")[0]
        self.session = self.call("Target.attachToTarget", targetId=tab["targetId"], flatten=True)["sessionId"]
        for domain in ("Runtime", "Log", "Page"):
            self.call(f"{domain}.enable")
        self.screen(1360, 860)

    def close(self) -> None:
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.communicate()
        self.profile.cleanup()

    def receive(self, deadline: float) -> Any:
        assert self.process.stdout
        while b"\0" not in self.unread:
            assert select.select([self.process.stdout], [], [], max(0, deadline - time.monotonic()))[0], "Chromium does not answer"
            more = os.read(self.process.stdout.fileno(), 1 << 20)
            if not more:
                raise RuntimeError("Chromium has ended")
            self.unread += more
        message, self.unread = self.unread.split(b"\0", 1)
        return json.loads(message)

    def call(self, method: str, **params: Any) -> Any:
        assert self.process.stdin
        self.serial += 1
        self.process.stdin.write(json.dumps({"id": self.serial, "method": method, "params": params, **({"sessionId": self.session} if self.session else {})}).encode() + b"\0")
        self.process.stdin.flush()
        deadline = time.monotonic() + 40 * SLOW * PATIENCE
        while (message := self.receive(deadline)).get("id") != self.serial:
            if message.get("method") == "Runtime.exceptionThrown":
                details = message["params"]["exceptionDetails"]
                self.problems.append(details.get("exception", {}).get("description", details["text"]))
            elif message.get("method") == "Log.entryAdded" and message["params"]["entry"]["source"] == "security":
                self.problems.append(message["params"]["entry"]["text"])
        assert "error" not in message, (method, message["error"])
        return message["result"]

    def js(self, expression: str) -> Any:
        answer = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in answer, answer["exceptionDetails"]
        return answer["result"].get("value")

    def screen(self, width: int, height: int, dark: bool = False, phone: bool = False, scale: float = 1, moving: bool = False) -> None:
        """Without moving the page has no animations, which cost much without a graphics card."""
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=scale, mobile=phone)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"},
                                                          {"name": "prefers-reduced-motion", "value": "no-preference" if moving else "reduce"}])

    def open(self, url: str) -> None:
        self.call("Page.navigate", url="about:blank")
        self.call("Page.navigate", url=url)
        self.find("main")

    def reload(self) -> None:
        self.js("window.former = true")
        self.call("Page.reload")
        self.until(lambda: self.js("!window.former && document.readyState === 'complete'"), "the page to load again")

    def go(self, address: str) -> None:
        """Shows the view with this address, in the page that is open."""
        self.js(f"location.hash = {json.dumps(address)}; new Promise(done => setTimeout(() => requestAnimationFrame(() => requestAnimationFrame(done))))")

    def each(self, selector: str, expression: str = "e.textContent.trim()", text: str | None = None) -> Any:
        """The values of an expression for all elements e in view."""
        return self.js(f"{FIND}({json.dumps(selector)}, {json.dumps(text)}).map(e => {expression})")

    def until(self, condition: Any, what: str, timeout: float = 20) -> Any:
        try:
            return wait_for(condition, timeout, what, every=0.1)
        except AssertionError as e:
            raise AssertionError(f"{e}\nproblems: {self.problems}\nthe page has:\n{self.js('document.body.innerText')[:3000]}") from None

    def find(self, selector: str, text: str | None = None) -> Any:
        return self.until(lambda: self.each(selector, text=text), f"{selector} {text or ''}")

    def sees(self, text: str, selector: str = "main", timeout: float = 20) -> None:
        self.until(lambda: any(text in t for t in self.each(selector)), f"{text!r} in {selector}", timeout)

    def click(self, text: str | None, selector: str = "button, a") -> None:
        """Waits until the element is enabled and nothing covers it, then clicks its middle."""
        middle = """{ e.scrollIntoView({block: 'nearest'}); const r = e.getBoundingClientRect(), x = r.x + r.width / 2, y = r.y + r.height / 2;
                      return !e.disabled && e.contains(document.elementFromPoint(x, y)) && [x, y]; }"""

        def hits() -> bool:
            places = [place for place in self.each(selector, middle, text) if place]
            if not places:
                return False
            self.js(f"{AIM}(() => {FIND}({json.dumps(selector)}, {json.dumps(text)}))")
            for kind in ("mousePressed", "mouseReleased"):
                self.call("Input.dispatchMouseEvent", type=kind, x=places[0][0], y=places[0][1], button="left", clickCount=1)
            # A click that loads another document has hit. While that loads, the question may fail.
            return bool(self.until(lambda: self.js("window.aim?.abort(), window.aim?.missed ? 'missed' : 'hit'"), "the page to answer") == "hit")

        self.until(hits, f"a way to click {selector} {text}")

    def fill(self, selector: str, text: str) -> None:
        self.until(lambda: self.each(selector, "(e.focus(), e.select(), 1)"), selector)
        self.call("Input.insertText", text=text)

    def choose(self, label: str, value: str) -> None:
        """A list of a select element is a window of its own, which input events do not reach."""
        self.until(lambda: any(self.each("select", f"(e.value = {json.dumps(value)}, e.value && e.dispatchEvent(new Event('change')))", label)), value)

    def press(self, *keys: str, modifiers: int = 0) -> None:
        """Each key is a character or a name of KEYS. modifiers: 2 is Ctrl, 8 is Shift."""
        for key in keys:
            text = "" if modifiers else "\r" if key == "Enter" else key if len(key) == 1 else ""
            code = KEYS.get(key, ord(key[0].upper()) if key.isalnum() or key == " " else 0)
            self.call("Input.dispatchKeyEvent", type="keyDown", key=key, text=text, windowsVirtualKeyCode=code, modifiers=modifiers)
            self.call("Input.dispatchKeyEvent", type="keyUp", key=key, windowsVirtualKeyCode=code, modifiers=modifiers)

    def edit(self, text: str) -> None:
        """Replaces the text of the stack's editor."""
        self.click(None, ".CodeMirror")
        self.find(".CodeMirror-focused")
        self.js("new Promise(done => setTimeout(done, 30))")  # CodeMirror empties its input field 20 ms after it gets the focus

        def replaced() -> bool:
            """Before the first edit the text follows the cluster, and a change of it ends the selection."""
            self.press("a", modifiers=2)
            self.call("Input.insertText", text=text)
            return bool(self.each(".CodeMirror", "e.CodeMirror.getValue()") == [text])

        self.until(replaced, "the editor to take the text")

    def picture(self, path: str) -> None:
        with open(path, "wb") as f:
            f.write(base64.b64decode(self.call("Page.captureScreenshot", format="png")["data"]))


class Dashboard:
    """`meshctl dashboard` for the daemon at a host, as -H takes it."""

    def __init__(self, lab: Any, host: str, **env: str) -> None:
        self.process = subprocess.Popen([*in_client(lab), MESHCTL, "-H", host, "dashboard", "--no-open"],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=dict(lab.env, **env))
        assert self.process.stdout
        self.first: str = self.process.stdout.readline().strip()
        assert "#enter=" in self.first, self.first

    def link(self) -> str:
        """One more link after the first."""
        assert self.process.stdin and self.process.stdout
        print(file=self.process.stdin, flush=True)
        return self.process.stdout.readline().strip()

    def close(self) -> None:
        self.process.terminate()
        self.process.communicate()
