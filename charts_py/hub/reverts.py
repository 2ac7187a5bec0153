"""Recognize reverts by the manifests of a layer, because their commit messages can say anything. No I/O."""

from __future__ import annotations

from collections.abc import Sequence

from charts_py.hub.layer_history import Release


def reverted_releases(releases: Sequence[Release]) -> dict[Release, Release]:
    """Return each reverted release with its revert, unless it was released again. The oldest comes first."""
    standing: list[Release] = []
    reverted: dict[Release, Release] = {}
    for release in releases:
        contents = [each.content for each in standing]
        if release.content in contents:
            kept = contents.index(release.content) + 1
            reverted |= dict.fromkeys(standing[kept:], release)
            del standing[kept:]
        else:
            standing.append(release)
    in_effect = {each.content for each in standing}
    return {release: revert for release, revert in reverted.items() if release.content not in in_effect}
