"""Stand in for the helm-secrets plugin: give Helm a placeholder for each encrypted value. No I/O.

The placeholder of a string is `novacron-encrypted`. An object that exists only for the real values is not
rendered.
"""

from __future__ import annotations

import base64
import json
import re
from typing import Any, Final

from charts_py.contract.accessors import mapping
from charts_py.contract.kinds import is_sops_ciphertext, is_sops_encrypted
from charts_py.inputs.credential_patterns import ENCRYPTED_PLACEHOLDER
from charts_py.renderers.objects import RenderedObject, read_documents, read_mapping

URL: Final = re.compile(
    r"secrets(?:://|\+(?:age|gpg)-import(?:-kubernetes)?://[^?]*\?)"  # The key comes before the `?`.
    r"(?P<optional>\?)?(?:sops!)?(?P<path>[^/:!?$][^:!?]*)"
)
"""The URLs of helm-secrets that name a file by its path from the chart."""
_TYPED_PLACEHOLDERS: Final = {"bool": True, "int": 1, "float": 1}
"""SOPS records the type of each value. A switch counts as on, so that the objects behind it are rendered."""


def is_encrypted_file(content: bytes, name: str) -> bool:
    """Recognize a values file that the wrapper script of helm-secrets decrypts without a special URL."""
    if b"ENC[" not in content:
        return False
    return any(is_sops_encrypted(mapping(document)) for document in read_documents(content, name))


def with_placeholders(content: bytes, name: str) -> bytes:
    values = dict(read_mapping(content, name))
    values.pop("sops", None)
    return json.dumps(_replace_ciphertext(values), ensure_ascii=False).encode()


def _replace_ciphertext(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _replace_ciphertext(entry) for key, entry in value.items()}
    if isinstance(value, list):
        return [_replace_ciphertext(entry) for entry in value]
    if is_sops_ciphertext(value):
        value_type = value.removesuffix("]").rpartition("type:")[2]
        return _TYPED_PLACEHOLDERS.get(value_type, ENCRYPTED_PLACEHOLDER)
    return value


def without_placeholders(rendered: RenderedObject) -> RenderedObject:
    """Empty the placeholders in a Secret, which would otherwise count as credentials that are in Git."""
    if rendered.manifest["kind"] != "Secret":
        return rendered

    placeholders = (ENCRYPTED_PLACEHOLDER, base64.b64encode(ENCRYPTED_PLACEHOLDER.encode()).decode())
    secret = dict(rendered.manifest)
    for field in ("data", "stringData"):
        for key, value in mapping(rendered.manifest, field).items():
            if value in placeholders:
                secret[field] = {**secret[field], key: ""}
    return RenderedObject(secret, rendered.origin)
