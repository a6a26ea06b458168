"""Follows the console's links and GET forms without a script, and checks what must hold for every page."""

import collections
import re
import urllib.parse
from collections.abc import Callable, Iterator

from plain_http import Node, Reply

POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; "
    "base-uri 'none'; frame-ancestors 'none'"
)
PAGE_BYTES_MAX = 100_000
# Each value of these parameters is visited once per kind of page. Of the others, only some are.
CHOICES = {"show", "sort", "from", "to", "span", "name", "queue", "vhost"}
VISITS_PER_SHAPE = 2
# What a form may answer to values that the crawler makes up.
REFUSALS = {400, 404, 409}


def kind_of(address: str) -> str:
    """The path without a topic's name and without numbers: `/topics/T/N/N`."""
    path = re.sub(r"^/topics/[^/]+", "/topics/T", urllib.parse.urlsplit(address).path)
    return re.sub(r"/\d+", "/N", path)


class Crawler:
    """Visits the addresses whose beginning matches `only`."""

    def __init__(self, get: Callable[[str], Reply], only: str = "/") -> None:
        self.get, self.only = get, only
        self.pages: dict[str, Node] = {}
        self.faults: list[str] = []
        self.waiting: collections.deque[tuple[str, str, bool]] = collections.deque()
        self.offered: set[str] = set()
        self.shapes: collections.Counter[tuple[str, ...]] = collections.Counter()
        self.choices: set[tuple[str, ...]] = set()

    def crawl(self) -> None:
        self.offer("/", "the start")
        while self.waiting:
            address, source, is_made_up = self.waiting.popleft()
            reply = self.get(address)
            self.faults += [f"{address} (from {source}): {fault}" for fault in self.visit(address, reply, is_made_up)]

    def offer(self, address: str, source: str, is_made_up: bool = False) -> None:
        address, kind = urllib.parse.urldefrag(address).url, kind_of(address)
        if not re.match(self.only, address) or address in self.offered:
            return
        parts = urllib.parse.urlsplit(address)
        parameters = urllib.parse.parse_qsl(parts.query)
        shape = (kind, *sorted(name for name, _ in parameters))
        choices: set[tuple[str, ...]] = {(kind, name, value) for name, value in parameters if name in CHOICES}
        if kind.startswith("/topics/T"):
            choices.add((kind, parts.path.split("/")[2]))
        if self.shapes[shape] < VISITS_PER_SHAPE or not choices <= self.choices:
            self.offered.add(address)
            self.shapes[shape] += 1
            self.choices |= choices
            self.waiting.append((address, source, is_made_up))

    def visit(self, address: str, reply: Reply, is_made_up: bool) -> Iterator[str]:
        if reply.status in (302, 303):
            self.offer(reply.headers["Location"], address)
            return
        if reply.headers["X-Content-Type-Options"] != "nosniff":
            yield "no nosniff"
        page = reply.page() if reply.headers.get_content_type() == "text/html" else None
        if reply.status != 200 and not (is_made_up and reply.status in REFUSALS):
            yield f"status {reply.status}: {page.find('main')[0].text()[:300] if page else reply.body[:300]!r}"
        if not page:
            return
        self.pages[address] = page
        yield from header_faults(reply)
        yield from markup_faults(page)
        for node in page.find():
            for target in filter(None, map(node.attributes.get, ("href", "src", "action", "formaction", "data-stream"))):
                if not re.match(r"/(?![/\\])|#", target):
                    yield f"<{node.tag}> leads elsewhere: {target}"
                elif node.tag in ("a", "link", "script", "img"):
                    self.offer(target, address)
                elif node.tag == "form" and node.attributes.get("method", "get") == "get" and reply.status == 200:
                    for submission in submissions(node):
                        self.offer(f"{target}?{urllib.parse.urlencode(submission)}", address, is_made_up=True)


def header_faults(reply: Reply) -> Iterator[str]:
    expected = {"Content-Security-Policy": POLICY, "Cache-Control": "no-store", "Referrer-Policy": "same-origin"}
    for name, value in expected.items():
        if reply.headers[name] != value:
            yield f"{name} is {reply.headers[name]}"
    if len(reply.body) > PAGE_BYTES_MAX:
        yield f"{len(reply.body)} bytes"


def markup_faults(page: Node) -> Iterator[str]:
    nodes = page.find()
    for tag in ("h1", "main"):
        if (count := len(page.find(tag))) != 1:
            yield f"{count} <{tag}>"
    ids = collections.Counter(node.attributes["id"] for node in nodes if "id" in node.attributes)
    yield from (f"{count} elements have the id {name}" for name, count in ids.items() if count > 1)
    if any(form.attributes.get("class") == "act" for form in page.find("form")):
        yield from editable_beside_the_button(page)
    labelled = {label.attributes.get("for", "-") for label in page.find("label")}
    for node in nodes:
        tag, attributes = node.tag, node.attributes
        if tag == "style" or (tag == "script" and node.text()) or any(name == "style" or name[:2] == "on" for name in attributes):
            yield f"inline script or style: {node}"
        if "aria-label" in attributes or attributes.get("type") == "hidden":
            continue
        if tag in ("input", "select", "textarea") and not node.is_inside("label") and attributes.get("id") not in labelled:
            yield f"no label: {node}"
        if tag in ("a", "button", "summary", "h1", "title") and not node.text().strip():
            yield f"no text: {node}"
        if tag in ("form", "a") and node.is_inside(tag):
            yield f"nested: {node}"


def editable_beside_the_button(page: Node) -> Iterator[str]:
    """The button acts on the previewed values, so no other form may take new ones."""
    for form in page.find("main")[0].find("form"):
        frozen = [node for one in form.find("fieldset") if "disabled" in one.attributes for node in one.find()]
        for node in form.find("input", "select", "textarea"):
            is_free = node.attributes.get("type") != "hidden" and not any(node is one for one in frozen)
            if is_free and form.attributes.get("class") != "act":
                yield f"can be edited beside the preview's button: {node}"


def submissions(form: Node) -> Iterator[dict[str, str]]:
    """The form as it is; then with its empty fields filled, and with each other choice."""
    values, filled, choices = {}, {}, []
    for node in form.find("input", "select", "textarea", "button"):
        name, kind, value = (node.attributes.get(attribute, "") for attribute in ("name", "type", "value"))
        if not name:
            continue
        if node.tag == "select":
            options = {option.attributes.get("value", option.text()): option for option in node.find("option")}
            values[name] = next((value for value in options if "selected" in options[value].attributes), next(iter(options)))
            choices += [{name: value} for value in options]
        elif kind in ("radio", "checkbox") or node.tag == "button":
            choices.append({name: value or "on"})
            if "checked" in node.attributes:
                values[name] = value or "on"
        else:
            values[name] = value or node.text()
            if not values[name] and kind != "hidden":
                filled[name] = "1"
    yield values
    yield values | filled
    for name, value in filled.items():
        yield values | {name: value}
    for choice in choices:
        yield values | choice
        yield values | filled | choice
