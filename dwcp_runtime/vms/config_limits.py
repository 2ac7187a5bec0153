"""Limits on VM configurations, which come from hosts that may be faulty or compromised. No I/O."""

from __future__ import annotations

import json
import re
from contextlib import suppress
from typing import Any, Final, NoReturn
from xml.parsers import expat

from dwcp_runtime.vms.hardware import DefinitionError

MAX_DEFINITION_BYTES: Final = 512 << 10
"""libvirt's XML for a VM with 500 disks takes about half of this."""

MAX_DEPTH: Final = 64
"""Levels of XML or JSON. The nested elements of a disk's backing chain do not count."""

_MAX_BACKING_FILES: Final = 200
"""libvirt refuses longer chains."""

_MAX_URI_LENGTH: Final = 256
"""A parser repeats a namespace URI in the name of every element that uses it."""

_JSON_TOKEN: Final = re.compile(r'"(?:[^"\\]++|\\.)*+"?|[\[\]{}]', re.DOTALL)
_NUMBER: Final = re.compile(r"[0-9]{1,18}")


def check_definition(hypervisor: str, definition: str) -> None:
    """Raise DefinitionError if parsing this VM configuration could take unbounded time, memory or stack.

    The content is not judged: a VM that NovaCron cannot start is still worth replicating for its disks.
    """
    try:
        size = len(definition.encode())
    except UnicodeEncodeError:
        raise DefinitionError("the VM configuration is not valid Unicode text") from None
    if size > MAX_DEFINITION_BYTES:
        raise DefinitionError(f"the VM configuration has {size} bytes; the limit is {MAX_DEFINITION_BYTES}")
    if hypervisor in ("qemu", "kubevirt"):
        _check_json(definition)
    elif hypervisor != "proxmox":
        _check_xml(definition)


def load_json(text: str) -> Any:
    """Parse JSON from a VM configuration, replacing lone surrogates. Raises ValueError."""
    _check_json(text)
    return json.loads(json.dumps(json.loads(text), ensure_ascii=False).encode(errors="replace"))


def parse_number(text: str) -> int:
    """Parse a non-negative integer from a VM configuration. Raises DefinitionError."""
    if not _NUMBER.fullmatch(text.strip()):
        raise DefinitionError(f"the VM configuration has {text[:80]!r} where a number is expected")
    return int(text.strip())


def _refuse_depth() -> NoReturn:
    raise DefinitionError(f"the VM configuration is nested more than {MAX_DEPTH} levels deep")


def _check_json(text: str) -> None:
    depth = 0
    for token in _JSON_TOKEN.finditer(text):
        depth += (token[0] in "[{") - (token[0] in "]}")
        if depth > MAX_DEPTH:
            _refuse_depth()


def _check_xml(text: str) -> None:
    depth = backing_files = 0

    def enter(name: str, attributes: dict[str, str]) -> None:
        nonlocal depth, backing_files
        depth += 1
        backing_files += name == "backingStore"
        # A chain ends with an empty element.
        if depth - min(backing_files, _MAX_BACKING_FILES + 1) > MAX_DEPTH:
            _refuse_depth()
        if any(key.startswith("xmlns") and len(uri) > _MAX_URI_LENGTH for key, uri in attributes.items()):
            raise DefinitionError(
                f"the VM configuration has an XML namespace of over {_MAX_URI_LENGTH} characters"
            )

    def leave(name: str) -> None:
        nonlocal depth, backing_files
        depth -= 1
        backing_files -= name == "backingStore"

    def refuse_entities(*_: object) -> None:
        raise DefinitionError("the VM configuration has a document type declaration (DTD)")

    parser = expat.ParserCreate()
    parser.StartElementHandler = enter
    parser.EndElementHandler = leave
    parser.StartDoctypeDeclHandler = refuse_entities
    with suppress(expat.ExpatError):
        parser.Parse(text, True)
