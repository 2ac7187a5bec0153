"""Identify the release of a layer: its manifests in all regions of one environment. No I/O.

Argo CD computes the ID from the files of each commit, with a generated Jsonnet program. A hash in Git would
make any two pull requests for one layer conflict. The ID becomes `spec.source.name` of the regions'
Applications, which Argo CD copies to the status with each comparison.

Synth refuses a hand-written manifest in the directory of a layer with releases, because the ID would omit it.

The ID is the first 32 hex digits of the SHA-256 of the concatenated hex SHA-256 hashes of the files in
`release.libsonnet`.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from hashlib import sha256
from typing import Final

from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest

FILE: Final = "release.libsonnet"
"""The program, in the directory of a rollout. Argo CD reads it only if a Jsonnet file imports it."""

OVERRIDDEN: Final = "overridden"
"""The value of `labels.AFTER_RELEASE` while the earlier environment has an override."""

EVERY_RELEASE: Final = "every-release"
FIRST_RELEASE: Final = "first-release"
"""The values of `labels.APPROVAL`."""

_ID_LENGTH: Final = 32
_IMPORT: Final = re.compile(r'^  importstr (".*"),$', re.MULTILINE)


def to_jsonnet(paths: Iterable[str]) -> str:
    """Return the program for these files, whose paths are relative to its own directory."""
    imports = "".join(f"  importstr {json.dumps(path)},\n" for path in paths)
    return (
        "// Evaluates to the ID of the layer's release, which is a hash of its manifests.\n"
        f"local files = [\n{imports}];\n"
        f'std.substr(std.sha256(std.join("", std.map(std.sha256, files))), 0, {_ID_LENGTH})\n'
    )


def from_jsonnet(program: str) -> list[str]:
    """Return the paths of a program. Raises ValueError if one is malformed."""
    return [json.loads(path) for path in _IMPORT.findall(program)]


def release_id(contents: Iterable[bytes]) -> str:
    """Return the value of a program whose files have these contents."""
    hashes = "".join(sha256(content).hexdigest() for content in contents)
    return sha256(hashes.encode()).hexdigest()[:_ID_LENGTH]


def release_of(application: Manifest) -> str:
    """Return the ID of an Application's release, or else its revision, or "" before its first deployment."""
    return text(application, "spec", "source", "name") or text(
        application, "spec", "source", "targetRevision"
    )


def approval(current: str, new: str) -> str:
    """Return the value of `labels.APPROVED` that lets an Application change from one release to another."""
    return f"{current}..{new}"
