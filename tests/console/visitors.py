"""Gives a tab the input events of a mouse or a keyboard. A target is JavaScript from `tab.element` or `tab.field`."""

import abc

from tab import Tab

KEY_CODES = {"Backspace": 8, "Tab": 9, "Enter": 13, "Escape": 27, "ArrowLeft": 37, "ArrowRight": 39, "ArrowDown": 40}
CONTROL, SHIFT = 2, 8
TAB_STOPS_MAX = 200


class Visitor(abc.ABC):
    def __init__(self, tab: Tab) -> None:
        self.tab = tab

    @abc.abstractmethod
    def focus(self, target: str) -> None:
        """Puts the cursor into a field."""

    @abc.abstractmethod
    def activate(self, target: str) -> None:
        """Uses a link, a button or a summary."""

    def follow(self, target: str, status: int = 200) -> None:
        """Activates what leads to another page."""
        with self.tab.navigation(status):
            self.activate(target)

    def fill(self, target: str, text: str) -> None:
        """Replaces a field's text."""
        self.focus(target)
        self.press("a", CONTROL)
        self.press("Backspace")
        self.type(text)
        value = self.tab.evaluate(f"{target}.value")
        assert value == text, f"typed {text!r}, but the field holds {value!r}"

    def type(self, text: str) -> None:
        for character in text:
            self.press("Enter" if character == "\n" else character)

    def press(self, key: str, modifiers: int = 0) -> None:
        code = KEY_CODES.get(key, ord(key.upper()) if len(key) == 1 and key.isascii() and key.isalnum() else 0)
        text = "\r" if key == "Enter" else key if len(key) == 1 and modifiers != CONTROL else ""
        event = {"key": key, "windowsVirtualKeyCode": code, "modifiers": modifiers}
        self.tab.call("Input.dispatchKeyEvent", type="keyDown" if text else "rawKeyDown", text=text, **event)
        self.tab.call("Input.dispatchKeyEvent", type="keyUp", **event)


class MouseVisitor(Visitor):
    """Clicks the centre of a target, which must be the topmost element there."""

    def focus(self, target: str) -> None:
        self.activate(target)

    def activate(self, target: str) -> None:
        self.tab.wait_for(target)
        x, y, cover = self.tab.evaluate(f"""(target => {{
            target.scrollIntoView({{block: 'center', inline: 'center', behavior: 'instant'}});
            const box = target.getClientRects()[0];
            const [x, y] = [box.x + box.width / 2, box.y + box.height / 2];
            const top = document.elementFromPoint(x, y);
            return [x, y, target.contains(top) ? null : top?.outerHTML.slice(0, 200) ?? 'the edge of the window'];
        }})({target})""")
        assert cover is None, f"{target} is hidden by {cover}\n{self.tab.describe()}"
        self.tab.call("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)
        for event in ("mousePressed", "mouseReleased"):
            self.tab.call("Input.dispatchMouseEvent", type=event, x=x, y=y, button="left", clickCount=1)


class KeyboardVisitor(Visitor):
    """Reaches a target with Tab or Shift+Tab. The focus must be visible there."""

    def focus(self, target: str) -> None:
        self.tab.wait_for(target)
        for _ in range(TAB_STOPS_MAX):
            position = self.tab.evaluate(f"document.activeElement.compareDocumentPosition({target})")
            if position == 0:
                break
            is_before = position & 2
            self.press("Tab", SHIFT if is_before else 0)
        else:
            raise AssertionError(f"{TAB_STOPS_MAX} tab stops do not reach {target}\n{self.tab.describe()}")
        assert self.tab.evaluate("getComputedStyle(document.activeElement).outlineStyle") != "none", f"no focus ring: {target}"

    def activate(self, target: str) -> None:
        self.focus(target)
        self.press("Enter")
