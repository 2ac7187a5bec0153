"""Turn the error output of a tool into one short sentence without secrets. No I/O."""

from __future__ import annotations

import base64
import errno
import json
import os
import re
from collections import Counter
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import lru_cache
from typing import Any, Final

from charts_py.contract.text_encoding import decode
from charts_py.inputs.redactor import PLACEHOLDER, Redactor
from charts_py.inputs.yaml_loader import load_documents

_HIDDEN: Final = "(hidden)"
_MAX_LENGTH: Final = 600
_URL_SECRETS: Final = re.compile(
    r"(?<=://)[^/\s:\[]*:(?!\d+/)\S*@"  # A password can have a slash that is not escaped.
    r"|(?<=://)[^/\s]*@"
    r"|(?<=[?&])[\w-]*(token|sig|key|cred|pass|secret|auth)[\w-]*=[^&\s]*",
    re.IGNORECASE,
)
_DUMP: Final = re.compile(rb"\nUsage:|Helm template:\n")
"""With `debug: true` in `helmCharts`, kustomize appends the rendered templates to its error."""
_ENCODED_TEXT: Final = re.compile(
    r"\[\d+( \d+){2,}\]?|\[\]\w+\{0x[^}]*\}?|(?<=invalid utf8 bytes : ).*|(?<=invalid port )\S+"
)
"""Go prints bytes as numbers, and takes the password of an invalid URL for its port."""
_YAML_QUOTATION: Final = re.compile(r"(!!\w+ |anchor (?=')|map key:? )(?:`.*`|'.*'|(?<=key: ).*|of type.*)")
"""The parser can quote any value of a rendered template, and it shortens the value."""
_ESCAPED_SPACE: Final = re.compile(r"\\+[nrt]")
_WORD: Final = re.compile(r"[^\W_]+")
_TERM: Final = re.compile(r"""[^\s"'`=:,\[\]{}()<>\\]{4,}""")
"""Tools quote, escape and split a value, so its parts are hidden separately."""
_SYSTEM_ERRORS: Final = sorted(os.strerror(code).lower() for code in errno.errorcode)
_SYSTEM_ERROR_OR_TERM: Final = re.compile(
    rf"(?<=: )(?P<fixed>{'|'.join(map(re.escape, reversed(_SYSTEM_ERRORS)))})(?![^\s:'\"])|{_TERM.pattern}"
)
"""An error of the operating system quotes no input, even if a secret has one of its words."""
_MIN_DISTINCT_WORD: Final = 6
_COMMENT_OR_KEY: Final = re.compile(r"^[ \t-]*(#.*|[\w./-]+:(?=\s))", re.MULTILINE)

Input = bytes | Mapping[str, Any]
"""The content of a file that a tool reads, or settings in which the redactor recognizes secrets."""


def error_message(stderr: bytes, inputs: Iterable[Input] = ()) -> str:
    """Return the message of a tool that failed, without control codes and the secrets of its inputs."""
    lines = _DUMP.split(stderr[: 2**16])[0].decode(errors="replace").splitlines()
    message = " ".join(line for line in lines if not line.startswith(("# Warning", "Use --debug")))
    message = without_credentials(_ESCAPED_SPACE.sub(" ", message))
    message = _ENCODED_TEXT.sub(_HIDDEN, message)
    message = _YAML_QUOTATION.sub(rf"\1{_HIDDEN}", message)

    secrets: set[str] = set()
    for each in inputs:
        secrets |= _secrets_of_file(each) if isinstance(each, bytes) else _secrets_of(each)
    message = _SYSTEM_ERROR_OR_TERM.sub(
        lambda term: _HIDDEN if not term["fixed"] and _is_secret(term[0], secrets) else term[0], message
    )

    message = " ".join(message.split()).removeprefix("Error: ")
    if len(message) > _MAX_LENGTH:  # The cause is usually at the end.
        message = f"{message[: _MAX_LENGTH // 3]} ... {message[-_MAX_LENGTH // 3 * 2 :]}"
    return f"{''.join(filter(str.isprintable, message)).rstrip('.') or 'it printed no message'}."


def without_credentials(message: str) -> str:
    return _URL_SECRETS.sub("", message)


@lru_cache(maxsize=256)
def _secrets_of_file(content: bytes) -> set[str]:
    documents = load_documents(content)
    if not any(document.error for document in documents):
        return _secrets_of([document.value for document in documents])
    text = decode(content, "replace")
    # In invalid YAML that has a secret, any value can be a part of it.
    return set(_words(_COMMENT_OR_KEY.sub("", text))) if Redactor().redact(text) != text else set()


def _secrets_of(value: Any) -> set[str]:
    """Return the words that the redactor removes from a value."""
    text, redacted = (json.dumps(each, ensure_ascii=False) for each in (value, Redactor().redact(value)))
    return set(_words(text) - _words(redacted))


def _words(text: str) -> Counter[str]:
    return Counter(_WORD.findall(_ESCAPED_SPACE.sub(" ", PLACEHOLDER.sub(" ", text))))


def _is_secret(term: str, secrets: set[str]) -> bool:
    """Return whether a term, as written or decoded, has a long word of a secret or consists of such words."""
    versions = [] if term.endswith((".yaml", ".yml", ".tpl")) else [term]
    with suppress(ValueError):
        versions.append(base64.b64decode(term + "=" * (-len(term) % 4), validate=True).decode())
    for words in filter(None, map(_WORD.findall, versions)):
        matches = [word for word in words if word in secrets]
        if matches == words or any(len(word) >= _MIN_DISTINCT_WORD for word in matches):
            return True
    return False
