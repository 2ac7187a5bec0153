"""Find the keys that a change repeats in the YAML files of a fleet's app, which `cdk8s.Include` can read."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

from charts_py.contract.accessors import identify
from charts_py.contract.finding import Finding
from charts_py.inputs.git import file_at, read_file
from charts_py.inputs.yaml_loader import load_manifests
from charts_py.renderers.objects import RepeatedKey, repeated_keys_of
from charts_py.review.unused_inputs.check import UnusedInput
from charts_py.review.unused_inputs.repeated_keys import newly_repeated, repetition_risk


def repeated_key_risks(paths: Sequence[str], root: Path, base: str) -> Iterator[Finding]:
    for path in paths:
        if new := list(_repeated_keys(path, read_file(root / path))):
            for repeated in newly_repeated(_repeated_keys(path, file_at(root, base, path)), new):
                yield UnusedInput(path, repetition_risk(repeated)).file_risk


def _repeated_keys(path: str, content: bytes | None) -> Iterator[RepeatedKey]:
    for document in load_manifests(content or b""):
        if identify(document.value):
            yield from repeated_keys_of(document, path)
