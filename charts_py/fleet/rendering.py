"""Decide what the renderers may download and read for a fleet's kustomizations and charts."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

from charts_py.contract.program.user_error import MissingToolError
lazy from charts_py.renderers.cache import Cache
lazy from charts_py.renderers.errors import NotRenderedError

_review_fetches: Final[ContextVar[bool | None]] = ContextVar("review_fetches", default=None)
"""Whether `novacron diff` has `--fetch`. It is None in all other commands."""


class NotBuiltError(MissingToolError):
    """`novacron diff` lacks something that `novacron synth` may have, such as a remote base."""

    def __init__(self, reason: str, remedy: str) -> None:
        super().__init__(f"{reason}; {remedy}")
        self.reason = reason
        self.remedy = remedy


@contextmanager
def untrusted(*, fetch: bool) -> Iterator[None]:
    """Let builds read only the repository's files, because the fleet can be that of a pull request."""
    token = _review_fetches.set(fetch)
    try:
        yield
    finally:
        _review_fetches.reset(token)


def is_untrusted() -> bool:
    return _review_fetches.get() is not None


def cache() -> Cache:
    return Cache(fetch=_review_fetches.get() is not False, pinned_only=True)


def failure_message(error: NotRenderedError) -> str:
    """Describe a source that was not rendered. Raise NotBuiltError if `novacron synth` might render it."""
    if is_untrusted() and not error.is_broken:
        raise NotBuiltError(*error.clauses()) from error
    return "; ".join(error.clauses())
