"""Random schemas in pairs that differ by a few choices."""

import os
import random

SEED = int(os.environ.get("STRAND_TEST_SEED") or 1)
COUNT = int(os.environ.get("STRAND_TEST_SCHEMAS") or 300)


def seeded():
    print(f"STRAND_TEST_SEED={SEED}", flush=True)
    return random.Random(SEED)


def pairs(rng, generate):
    """`generate` takes a function `pick(place, *options)`, which repeats its choice for the same place."""
    made = {}

    def pick(place, *options):
        return options[int(made.setdefault(place, rng.random()) * len(options))]

    for _ in range(COUNT):
        made.clear()
        first = second = generate(pick)
        while first == second:
            for place in rng.choices(list(made), k=2):
                made[place] = rng.random()
            second = generate(pick)
        yield first, second
