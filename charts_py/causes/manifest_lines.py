"""Find the lines of a user's manifest file that differ from an earlier version of the file.

The number of a removed line refers to the old file.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Final

from charts_py.contract.accessors import mapping, value_at
from charts_py.contract.finding import Cause, cause_at
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import ObjectId
from charts_py.fleet.image_files import parse_image_file
from charts_py.fleet.problem import format_path
from charts_py.inputs.positions import Node
from charts_py.inputs.yaml_loader import Document, load_manifests
from charts_py.review.change import Change, changes
from charts_py.review.model import Verdict

DocumentKey = tuple[str, str | None]
"""The kind and name of a document. One with `generateName` has no name."""
_parse_image_file: Final = cache(lambda file, content: parse_image_file(Path(file), content, []))


def edited_lines(file: str, old: bytes | None, new: bytes | None, identity: ObjectId) -> list[Cause]:
    """Return the lines that changed for one object.

    For a removed object, return its first line in the old file.
    """
    before, after = _find_document(old, identity), _find_document(new, identity)
    if before is None or after is None:
        if document := after or before:
            return [cause_at(file, document.positions().mark, "" if after else "removed")]
        return []
    return [_locate_change(file, after.positions(), change) for change in changes(before.value, after.value)]


def edited_images(file: str, old: bytes | None, new: bytes | None, verdict: Verdict) -> Iterator[Cause]:
    """Yield the edited entries of a team's image file whose image an object gains or loses."""
    before, after = (_parse_image_file(file, side or b"").entries_by_path for side in (old, new))
    pairs = verdict.image_changes
    lost, gained = {pair[0] for pair in pairs}, {pair[1] for pair in pairs}
    for key, entry in after.items():
        is_edited = key not in before or before[key].reference != entry.reference
        if is_edited and Image.parse(entry.reference) in gained:
            yield cause_at(file, entry.mark, format_path(entry.path))
    for key, entry in before.items():
        if key not in after and Image.parse(entry.reference) in lost:
            yield cause_at(file, entry.mark, f"{format_path(key[:-1])} (removed)")


def _locate_change(file: str, node: Node, change: Change) -> Cause:
    """Return the line of a changed value, or the line of its parent if the value was removed."""
    mark = node.mark
    for step in change.steps[:-1] if change.op == "remove" else change.steps:
        if step not in node.entries:
            break
        mark, node = node.entries[step]
    if node.is_literal_block and isinstance(change.old, str) and isinstance(change.new, str):
        pairs = enumerate(zip(change.old.split("\n"), change.new.split("\n"), strict=False))
        offset = next((index for index, (old_line, new_line) in pairs if old_line != new_line), 0)
        return Cause(file=file, line=node.mark.line + 1 + offset, column=1, path=change.path)
    return cause_at(file, mark, change.path)


def _find_document(content: bytes | None, identity: ObjectId) -> Document | None:
    """Find the document that defines an object.

    The match is loose, because `novacron synth` can fill in the namespace and derives a hook's name from
    `generateName`.
    """
    documents = documents_by_key(content or b"")
    candidates = [
        *documents.get((identity.kind, identity.name), ()),
        *documents.get((identity.kind, None), ()),
    ]
    for document in sorted(candidates, key=lambda candidate: (candidate.line, candidate.item or 0)):
        metadata = mapping(document.value, "metadata")
        name, prefix = metadata.get("name"), metadata.get("generateName")
        is_generated = not name and prefix and identity.name.startswith(str(prefix).rstrip("-"))
        name_matches = name == identity.name or is_generated
        namespace_matches = metadata.get("namespace") in (None, identity.namespace) or not identity.namespace
        if name_matches and namespace_matches:
            return document
    return None


@cache
def documents_by_key(content: bytes) -> Mapping[DocumentKey, Sequence[Document]]:
    documents: dict[DocumentKey, list[Document]] = {}
    for document in load_manifests(content):
        kind, name = value_at(document.value, "kind"), value_at(document.value, "metadata", "name")
        documents.setdefault((str(kind), str(name) if name else None), []).append(document)
    return documents
