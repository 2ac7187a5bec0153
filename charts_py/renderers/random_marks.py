"""The marks of random values. The review reads them without loading a renderer."""

from typing import Final

RANDOM: Final = "(random)"
PREVIOUS: Final = f"previous {RANDOM}"
"""The mark of a random value that a sync replaces."""
