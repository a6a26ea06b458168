"""Each `strand` command that a page names exists, with its flags."""

import functools
import re
import subprocess
import unittest

from terminal import ROOT, STRAND, blocks, pages

# What `ps` shows of the processes that a broker starts.
HIDDEN = "worker"


@functools.cache
def help_of(*command: str) -> str:
    return subprocess.run([STRAND, *command, "--help"], capture_output=True, text=True, check=True).stdout


def subcommands_of(*command: str) -> list[str]:
    listed = help_of(*command).partition("\nCommands:\n")[2].partition("\n\n")[0]
    return re.findall(r"^  ([a-z-]+)", listed, re.MULTILINE)


def mentions(page: str) -> list[str]:
    """What follows `strand` in the page's code, up to the next command, comment or quotation."""
    prose = re.sub(r"(?ms)^ *```.*?^ *```$", "", (ROOT / page).read_text())
    code = [*re.findall(r"`([^`]+)`", prose), *(block.replace("\\\n", " ") for block in blocks(page))]
    start = r"(?:^|[|(;] ?|&& |sudo |/(?<= /))(?:strand|in_pod) "
    return [found for text in code for found in re.findall(rf"""{start}([^|;#'"&>\n]*)""", text, re.MULTILINE)]


def unknown_words(mention: str) -> list[str]:
    words = mention.partition(" -- ")[0].split()
    command: list[str] = []
    for word in words:
        if not re.fullmatch("[a-z][a-z-]*", word) or not subcommands_of(*command):
            break
        if word not in subcommands_of(*command):
            return [word]
        command.append(word)
    flags = [word.partition("=")[0] for word in words if word.startswith("--")]
    return [flag for flag in flags if not re.search(rf"(?m)^ +(-\w, )?{flag}\b(?!-)|alias(es)?: .*{flag}\b", help_of(*command))]


class Commands(unittest.TestCase):
    maxDiff = None

    def test_every_command_in_the_pages_exists(self) -> None:
        named = [(page, mention) for page in pages() for mention in mentions(page) if mention != HIDDEN]
        self.assertGreater(len(named), 200)
        self.assertEqual([(page, mention) for page, mention in named if unknown_words(mention)], [])

    def test_a_wrong_command_or_flag_is_found(self) -> None:
        self.assertEqual(unknown_words("topic make orders"), ["make"])
        self.assertEqual(unknown_words("topic create orders --partition 2 --json"), ["--partition"])
