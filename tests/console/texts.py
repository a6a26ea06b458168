"""Texts that would be markup, script, or another address if the console did not escape them."""

import os
import random
import unicodedata

SEED = int(os.environ.get("STRAND_TEST_SEED") or 2005900069)

FIXED = [
    "<img src=x onerror=alert(1)><script>alert(2)</script>",
    '"\'></a></textarea></title><marquee planted="1">&amp;`a`',
    "../..?a=1&name=b#c%2F+ \u202egnp.exe",
]
PIECES = [*"<>\"'&`=/\\%#?+; {}", "<!--", "-->", "]]>", "<b>", "</p>", "<svg/onload=a>", "&lt;", "&#60", "javascript:", "%00"]
PIECES += ["\u2066", "\u200f", "\ufeff", "é", "שלום", "日本", "🦀", "W" * 40]

# More digits than a double holds, and forms that a JSON parser would normalise.
NUMBERS = ["9007199254740993", "18446744073709551615", "-9223372036854775808", "0.10000000000000000555", "1.50", "1E+400"]


def hostile_texts() -> list[str]:
    """The fixed texts and two random ones."""
    print(f"STRAND_TEST_SEED={SEED}", flush=True)
    source = random.Random(SEED)
    return FIXED + [f"r{''.join(source.choices(PIECES, k=10))[:100]}{number}" for number in range(2)]


def shown(text: str) -> str:
    """The text as the console shows a name: invisible characters are escapes."""
    return "".join(f"\\u{{{ord(one):x}}}" if unicodedata.category(one) == "Cf" else one for one in text)
