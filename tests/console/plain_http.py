"""Asks the console without a browser, and parses its pages."""

import contextlib
import http.client
import ssl
import urllib.parse
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from html.parser import HTMLParser
from typing import NamedTuple

from processes import PATIENCE_SECONDS

VOID_TAGS = {"br", "col", "hr", "img", "input", "link", "meta", "wbr"}


@dataclass
class Node:
    tag: str
    attributes: dict[str, str]
    parent: "Node | None" = field(default=None, repr=False)
    children: "list[Node | str]" = field(default_factory=list, repr=False)

    def find(self, *tags: str) -> "list[Node]":
        """The descendants with one of these tags; all without any."""
        nodes = [child for child in self.children if isinstance(child, Node)]
        return [found for node in nodes for found in ([node] if not tags or node.tag in tags else []) + node.find(*tags)]

    def text(self) -> str:
        return "".join(child if isinstance(child, str) else child.text() for child in self.children)

    def is_inside(self, tag: str) -> bool:
        return self.parent is not None and (self.parent.tag == tag or self.parent.is_inside(tag))


class StrictParser(HTMLParser):
    """Refuses tags that are not closed in order."""

    def __init__(self) -> None:
        super().__init__()
        self.root = self.open = Node("", {})

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        node = Node(tag, {name: value or "" for name, value in attrs}, self.open)
        self.open.children.append(node)
        if tag not in VOID_TAGS:
            self.open = node

    def handle_endtag(self, tag: str) -> None:
        assert tag == self.open.tag and self.open.parent, f"</{tag}> closes <{self.open.tag}>"
        self.open = self.open.parent

    def handle_data(self, data: str) -> None:
        self.open.children.append(data)


class Reply(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def page(self) -> Node:
        parser = StrictParser()
        parser.feed(self.body.decode())
        return parser.root


def query(path: str, **parameters: object) -> str:
    return f"{path}?{urllib.parse.urlencode(parameters)}"


@contextlib.contextmanager
def connection(origin: str, ca: str | None = None) -> Iterator[http.client.HTTPConnection]:
    """`ca` is PEM, for https."""
    parts = urllib.parse.urlsplit(origin)
    opened: http.client.HTTPConnection
    if parts.scheme == "https":
        opened = http.client.HTTPSConnection(
            parts.netloc, timeout=PATIENCE_SECONDS, context=ssl.create_default_context(cadata=ca)
        )
    else:
        opened = http.client.HTTPConnection(parts.netloc, timeout=PATIENCE_SECONDS)
    with contextlib.closing(opened):
        yield opened


def ask(
    origin: str, path: str, headers: Mapping[str, str] = {}, form: Mapping[str, str] | None = None, ca: str | None = None
) -> Reply:
    """A GET, or the POST of `form`. It follows no redirect."""
    with connection(origin, ca) as opened:
        if form is None:
            opened.request("GET", path, headers=headers)
        else:
            opened.request(
                "POST", path, urllib.parse.urlencode(form), {"Content-Type": "application/x-www-form-urlencoded", **headers}
            )
        response = opened.getresponse()
        return Reply(response.status, response.headers, response.read())
