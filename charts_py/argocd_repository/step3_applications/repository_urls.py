"""Decide which repository URLs refer to this repository. No I/O.

A source is in this repository if its `repoURL` has the owner and the name of a Git remote.
"""

from __future__ import annotations

import posixpath
import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from functools import cache
from typing import Final, NamedTuple

from charts_py.argocd_repository.step3_applications.applications import Definition
from charts_py.contract.accessors import mappings, text, walk_mappings
from charts_py.fleet.manifest_file import SUFFIXES

_URL: Final = re.compile(r"(?:[a-z+]+://)?(?:[^/]*@)?([^/:]*)(?::\d+(?=/))?[:/]*(.*?)(?:\.git)?/*")
_FROM_FIRST_WILDCARD: Final = re.compile(r"[^/]*[*?\[{].*")


@cache
def repository_name(url: str) -> str:
    """Return `HOST/PATH`, which is the same for a repository's HTTPS and SSH URLs and has no credentials."""
    match = _URL.fullmatch(url.strip().lower())
    return f"{match[1]}/{match[2]}" if match else ""


@dataclass(frozen=True, kw_only=True)
class LocalRepository:
    """The names by which Argo CD refers to this repository."""

    names: frozenset[str] = frozenset()
    guessed_names: frozenset[str] = frozenset()
    """The names that are doubtful, because they are not Git remotes."""

    def has_url(self, url: str) -> bool:
        return repository_name(url) in self.names

    def may_be_mirrored_at(self, url: str) -> bool:
        """Return whether another URL ends in the name of this repository."""
        last_part = posixpath.basename(repository_name(url))
        return not self.has_url(url) and last_part in map(posixpath.basename, self.names)


class _Reference(NamedTuple):
    repository: str
    directory: str
    """The part of the path before any wildcard."""


def identify_repository(
    definitions: Iterable[Definition], remote_urls: Iterable[str], directories: Collection[str]
) -> LocalRepository:
    """Match the URLs in the definitions with this repository's Git remotes, or with its directories."""
    references: set[_Reference] = set()
    for definition in definitions:
        references.update(_references(definition))
    referenced = {reference.repository for reference in references}
    remotes = frozenset(map(repository_name, remote_urls))

    if referenced & remotes:
        # Many Git servers have another host name for SSH.
        paths = {_owner_and_name(remote) for remote in remotes}
        aliases = frozenset(name for name in referenced - remotes if _owner_and_name(name) in paths)
        return LocalRepository(names=remotes | aliases, guessed_names=aliases)

    # A fork, a mirror or a new repository has no matching remote.
    names = _best_candidates(references, directories)
    if remotes or len(referenced) > 1:
        return LocalRepository(names=names, guessed_names=names)
    return LocalRepository(names=names)


def _owner_and_name(repository: str) -> str:
    return "/".join(repository.split("/")[-2:])


def _references(definition: Definition) -> Iterator[_Reference]:
    """Yield a reference for each source and Git generator."""
    for _, fields in walk_mappings(definition.manifest.get("spec")):
        if "repoURL" not in fields or "chart" in fields or "{{" in text(fields, "repoURL"):
            continue
        repository = repository_name(text(fields, "repoURL"))
        for entry in (fields, *mappings(fields, "directories"), *mappings(fields, "files")):
            path = _FROM_FIRST_WILDCARD.sub("", text(entry, "path")).lstrip("/")
            if entry is not fields and path.endswith(SUFFIXES):
                path = posixpath.dirname(path)
            yield _Reference(repository, posixpath.normpath(path))


def _best_candidates(references: Iterable[_Reference], directories: Collection[str]) -> frozenset[str]:
    """Return the repository for which most paths exist here, and its mirrors, which end in the same name."""
    scores: Counter[str] = Counter()
    for reference in sorted(references):
        if reference.directory in directories:
            scores[reference.repository] += 2
        elif reference.directory == ".":
            scores[reference.repository] += 1  # Every repository has a root, so it is weaker evidence.
    if not scores:
        return frozenset()

    best, _ = scores.most_common(1)[0]
    return frozenset(name for name in scores if posixpath.basename(name) == posixpath.basename(best))
