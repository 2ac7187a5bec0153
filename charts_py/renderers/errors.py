"""The reasons why a source has no objects."""

from __future__ import annotations

import re

from charts_py.renderers.error_output import without_credentials


class NotRenderedError(Exception):
    """A source was not rendered. `reason` and `remedy` are complete sentences for the user."""

    is_broken = False
    """Whether Argo CD fails too. Otherwise, the result in Argo CD is unknown."""

    def __init__(self, reason: str, remedy: str) -> None:
        self.reason = without_credentials(reason)
        self.remedy = remedy
        super().__init__(self.reason, remedy)

    def __str__(self) -> str:
        return f"{self.reason} {self.remedy}"

    def clauses(self) -> tuple[str, str]:
        """Return the reason and the remedy without the capital letter and the period of a sentence."""
        reason = re.sub(r"^(The|A|There)\b", lambda word: word[0].lower(), self.reason)
        return reason.removesuffix("."), self.remedy[0].lower() + self.remedy[1:].removesuffix(".")


class NotFetchedError(NotRenderedError):
    """The cache lacks a remote source, or its copy is damaged."""

    def __init__(self, reason: str, remedy: str = "Run again with --fetch.") -> None:
        super().__init__(reason, remedy)


class BrokenSourceError(NotRenderedError):
    """Argo CD cannot render the source either."""

    is_broken = True


class MissingDirectoryError(BrokenSourceError):
    """The directory of a source in this repository does not exist."""
