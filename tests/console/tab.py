"""A browser tab with cookies of its own. It reads the page; `visitors` gives it input."""

import base64
import contextlib
import json
import re
from collections.abc import Iterator
from typing import Any

from chromium import Chromium, DevToolsError, Message
from processes import PATIENCE_SECONDS, wait_until

DESKTOP_WIDTH, PHONE_WIDTH = 1280, 390


def element(selector: str, text: str = "") -> str:
    """JavaScript for the first visible match whose text contains `text`.

    It is evaluated at each use, because a refresh replaces elements."""
    matches = f"e.checkVisibility() && e.textContent.includes({json.dumps(text)})"
    return f"[...document.querySelectorAll({json.dumps(selector)})].find(e => {matches})"


def field(label: str) -> str:
    """JavaScript for the visible field whose label begins with `label`."""
    matches = f"e.checkVisibility() && [...e.labels ?? []].some(l => l.textContent.trim().startsWith({json.dumps(label)}))"
    return f"[...document.querySelectorAll('input, textarea, select')].find(e => {matches})"


class Tab:
    """Collects in `problems` every console message, exception, dialog, policy violation and failed load."""

    def __init__(self, browser: Chromium, width: int = DESKTOP_WIDTH, scripts: bool = True) -> None:
        self.browser, self.width = browser, width
        self.problems: list[str] = []
        self.context = browser.call("Target.createBrowserContext")["browserContextId"]
        target = browser.call("Target.createTarget", url="about:blank", browserContextId=self.context)["targetId"]
        self.session = browser.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        browser.listeners[self.session] = self.note
        for domain in ("Page", "Runtime", "Log"):
            self.call(f"{domain}.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        self.call("Emulation.setScriptExecutionDisabled", value=not scripts)
        self.resize(width)

    def close(self) -> None:
        # Chromium may never answer this while the tab navigates.
        self.browser.send("Target.disposeBrowserContext", browserContextId=self.context)
        del self.browser.listeners[self.session]

    def call(self, method: str, /, **parameters: Any) -> Message:
        return self.browser.call(method, self.session, **parameters)

    def note(self, event: str, details: Message) -> None:
        if event == "Log.entryAdded":
            self.problems.append(f"{details['entry']['text']} ({details['entry'].get('url', '')})")
        elif event in ("Runtime.consoleAPICalled", "Runtime.exceptionThrown", "Page.javascriptDialogOpening"):
            self.problems.append(f"{event}: {json.dumps(details)[:1000]}")

    def resize(self, width: int, height: int = 844) -> None:
        self.width = width
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600)

    def evaluate(self, expression: str) -> Any:
        answer = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in answer:
            raise AssertionError(f"{expression}: {answer['result'].get('description')}\n{self.describe()}")
        return answer["result"].get("value")

    def wait_for(self, expression: str, seconds: float = PATIENCE_SECONDS) -> None:
        def holds() -> bool:
            # A navigation cancels the evaluation.
            with contextlib.suppress(DevToolsError):
                return bool(self.evaluate(f"!!({expression})"))
            return False

        try:
            wait_until(expression, holds, seconds)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.describe()}") from None

    @contextlib.contextmanager
    def navigation(self, status: int = 200) -> Iterator[None]:
        """Waits for the page that the block leads to. It must have this status, and fit the window's width."""
        self.evaluate("document.isLeft = true")
        yield
        self.wait_for("!document.isLeft && document.readyState === 'complete'")
        found = self.evaluate("performance.getEntriesByType('navigation')[0].responseStatus")
        assert found == status, f"status {found}, not {status}\n{self.describe()}"
        if status != 200:
            self.excuse(rf"the server responded with a status of {status} .*\({re.escape(self.address())}\)")
        self.check_width()

    def open(self, address: str, status: int = 200) -> None:
        with self.navigation(status):
            self.call("Page.navigate", url=address)

    def reload(self) -> None:
        with self.navigation():
            self.call("Page.reload")

    def excuse(self, pattern: str) -> None:
        """Forgets the problems that a test has caused on purpose."""
        self.problems = [problem for problem in self.problems if not re.search(pattern, problem)]

    def check_width(self) -> None:
        width = self.evaluate("document.documentElement.scrollWidth")
        assert width <= self.width, f"the page is {width} px wide in a window of {self.width}\n{self.describe()}"

    def address(self) -> str:
        return str(self.evaluate("location.href"))

    def text(self, selector: str = "main") -> str:
        """The text that is rendered."""
        return str(self.evaluate(f"document.querySelector({json.dumps(selector)}).innerText"))

    def has(self, target: str) -> bool:
        return bool(self.evaluate(f"!!({target})"))

    def describe(self) -> str:
        page = self.evaluate("`at ${location.href}:\\n${document.body?.innerText.slice(0, 2000)}`")
        return "\n".join([page, *self.problems])

    def picture(self, height_max: int) -> bytes:
        """The page from its top, as PNG."""
        self.call("Emulation.setScrollbarsHidden", hidden=True)
        self.resize(self.width, 400)
        self.resize(self.width, min(self.evaluate("document.documentElement.scrollHeight"), height_max))
        return base64.b64decode(self.call("Page.captureScreenshot")["data"])
