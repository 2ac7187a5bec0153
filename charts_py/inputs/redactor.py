"""Find the secrets in an object, and replace each with a numbered placeholder. No I/O."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from itertools import accumulate
from typing import Any, Final

from charts_py.contract.labels import LAST_APPLIED
from charts_py.contract.names import API_GROUP
from charts_py.inputs.credential_patterns import CREDENTIAL_WORDS, has_credential
from charts_py.inputs.positions import Node
from charts_py.inputs.yaml_loader import load_documents

_CREDENTIAL: Final = (
    rf"(?:(?<![a-z])(?:{CREDENTIAL_WORDS}|pwd)|pass(?:word|wd|phrase)|[_.-]pass|token|authorization"
    r"|(?:api|app|client|cookie|hmac|jwt|shared|signing|webhook)[_.-]?secret"
    r"|(?:api|access|account|private|license|encryption|routing|secret)[_.-]?key"
    r"|connection[_.-]?string|(?:webhook|slack[_.-]?api)[_.-]?url)"
)
"""The end of a credential's name. It is broader than in validation, where a false match fails the run."""
_CREDENTIAL_NAME: Final = re.compile(rf"{_CREDENTIAL}$", re.IGNORECASE)
_SECRET_FIELDS: Final = frozenset({"secretContents", "stringData", "secureJsonData"})
"""Fields of Helm values in which every value is a secret."""
_SPECIAL_FIELDS: Final = _SECRET_FIELDS | {LAST_APPLIED, "data", "fake", "secretKey", "value", "values"}
"""The keys that `_redact_special_field` handles. One lookup spares all other fields its comparisons."""
_OWN_ANNOTATION_PREFIX: Final = f"{API_GROUP}/"
_SCALAR_TYPES: Final = (str, int, float)

_MIN_SECRET_IN_MESSAGE: Final = 6

_URL_PATTERNS: Final = (r"://[^\s/:@]*:(?P<value>[^\s/]+)@", r"https?://(?P<value>[^\s/:@]+)@")
_INLINE_SECRET_PATTERNS: Final = (
    r"(?s)-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----\s*(?P<value>.+?)(?:-----END|\Z)",
    *_URL_PATTERNS,
    r"\b(?:Bearer|Basic) (?P<value>[\w.~+/=-]{12,})",
    # A YAML block scalar below a credential's key.
    rf"(?im)^(?P<indent> *+)[\w.-]*{_CREDENTIAL}: *[|>][+-]?\n"
    r"(?P=indent) +(?P<value>.*(?:\n(?P=indent) .*)*)",
    # `password: two words` on a line of its own, and then `--password=x` or `"password": "x"` anywhere.
    rf"(?im)^[ \t-]*+[\w.-]*{_CREDENTIAL}[ \t]*[:=][ \t]*(?P<value>[^\s\"'|>{{$(].*)",
    rf"(?i){_CREDENTIAL}[\"']?[ \t]*[:=][ \t]*(?P<value>\"[^\"\n]+\"|'[^'\n]+'|[^\s\"'|>{{$(=][^\s&]*)",
)
"""Patterns that find a secret inside a longer text. They are compiled on first use."""
_HINT: Final = re.compile(r"pass|pwd|token|secret|key|auth|dsn|credential|string|url|@|bearer|basic")
_INLINE_SECRET_START: Final = re.compile(rf"PRIVATE KEY|@|Bearer |Basic |(?i:{_CREDENTIAL})[\"']?[ \t]*[:=]")
"""Every match of `_INLINE_SECRET_PATTERNS` has a line that matches this pattern."""
PLACEHOLDER: Final = re.compile(r"\((hidden|encrypted) value \d+\)")
_CACHE_SIZE: Final = 1 << 16
_COLON: Final = r"""["']? *: *["']?"""
_SECRET_STRUCTURE: Final = re.compile(
    rf"""(?m)\b(?:{"|".join(sorted(_SECRET_FIELDS))})["']? *[:./]"""
    rf"|\bkind{_COLON}Secret\b|\bpath{_COLON}/data\b"
    rf"""|(?i:(?:\b(?:name|path){_COLON}|[-,[] ?["']?--)[\w./-]{{0,200}}{_CREDENTIAL}["']? *(?:[,}}#]|$))"""
)
"""Matches YAML inside a string in which only the structure shows which values are secrets."""
_PATCHED_SECRET: Final = re.compile(r"^/data(/|$)|\bstringData\b")
"""Matches the path of a JSON patch, or the name of a Helm parameter, that sets a value of a Secret."""
_IMAGE: Final = r"[\w.:-]+/[\w./-]+:[\w.-]+(?:@sha256:\w+)?|[\w.-]+:(?:v?\d[\w.-]*|latest)(?:@sha256:\w+)?"
_IMAGE_LINE: Final = re.compile(rf"""[ -]*(?i:\w*image(?:Name)?): *["']?(?:{_IMAGE})["']?""")
"""The tag in `image: reset-password:1.0` is not a password."""
_TEMPLATE_ACTION: Final = re.compile(r"\{\{[^{}\n]*\}\}")
_TEMPLATE_LINE: Final = re.compile(rf"(?m)^[ \t]*{_TEMPLATE_ACTION.pattern}[ \t]*$")
_SHIFTS_POSITIONS: Final = re.compile(r"[\r\x85\u2028\u2029\ufeff]|\\u[dD]|\}[ \t]*\{\s*\"")
"""Unusual line breaks, surrogate pairs and adjacent JSON objects, after which positions are not exact."""
_MAX_EMBEDDING: Final = 4
"""A string is hidden as a whole if it is YAML inside this many other strings."""
_REFERENCE: Final = re.compile(r"\$\(\w+\)|\$\{?\w+\}?|\{\{[^{}]*\}\}|true|false")


CleanValues = dict[int, Any]
"""The mappings and lists that are known to contain no secret, by their `id`. They must not be modified."""


class Redactor:
    """Gives equal secrets the same number. Unlike a hash, the number does not help to guess the value."""

    def __init__(self, clean: CleanValues | None = None, embedding: int = 0) -> None:
        """Redactors with the same `clean` search the parts that their objects share only once."""
        self._clean = {} if clean is None else clean
        self._embedding = embedding
        self._numbers: dict[str, int] = {}
        self._placeholders: dict[str, str] = {}
        self._hidden = 0

    def redact(self, value: Any) -> Any:
        """Return a value without secrets. It shares every part that has no secret with the input."""
        if isinstance(value, str):
            return self._redact_text(value) if _may_have_secret(value) else value
        if not isinstance(value, dict | list) or id(value) in self._clean:
            return value
        hidden_before = self._hidden
        result: Any
        if isinstance(value, dict):
            result = {key: self._redact_field(value, key, entry) for key, entry in value.items()}
        else:
            result = [
                self._hide(entry) if _is_flag_value(flag, entry) else self.redact(entry)
                for flag, entry in zip([None, *value], value, strict=False)
            ]
        if self._hidden > hidden_before:
            return result
        self._clean[id(value)] = value
        return value

    def redact_message(self, message: str) -> str:
        """Hide the secrets that were found so far, and any credential in a URL, in a sentence about them."""
        for secret in sorted(self._placeholders, key=len, reverse=True):
            # Hiding a short word would garble the sentence, which would then give the word away.
            if len(secret) >= _MIN_SECRET_IN_MESSAGE and secret in message:
                message = re.sub(rf"(?<!\w){re.escape(secret)}(?!\w)", self._placeholders[secret], message)
        for pattern in _URL_PATTERNS:
            message = re.sub(pattern, self._redact_match, message)
        return message

    def _redact_field(self, parent: dict[str, Any], key: str, value: Any) -> Any:
        if key in _SPECIAL_FIELDS:
            return self._redact_special_field(parent, key, value)
        if key.startswith(_OWN_ANNOTATION_PREFIX):  # These annotations name Secrets and never hold values.
            return self.redact(value)
        if "mage" in key and isinstance(value, str) and _IMAGE_LINE.fullmatch(f"{key}: {value}"):
            return self._redact_line(value)
        return self._redact_by_name(key, value)

    def _redact_special_field(self, parent: dict[str, Any], key: str, value: Any) -> Any:
        if key == "value":
            return self._redact_entry_value(parent, value)
        if _has_only_secrets(parent, key, value):
            return self._hide(value)
        if key == "secretKey" and "remoteRef" in parent:  # An ExternalSecret names a key here.
            return value
        if key == "values" and isinstance(value, str) and _may_have_secret(value):
            return self._redact_text(value, is_yaml=True)
        return self._redact_by_name(key, value)

    def _redact_entry_value(self, entry: dict[str, Any], value: Any) -> Any:
        """Redact the `value` of an environment variable, a Helm parameter or a JSON patch."""
        name = entry.get("name", entry.get("path"))
        if not isinstance(name, str):
            return self.redact(value)
        if _PATCHED_SECRET.search(name):
            return self._hide(value)
        return self._redact_by_name(name, value)

    def _redact_by_name(self, name: str, value: Any) -> Any:
        """Hide a literal that has the name of a credential, and search any other value."""
        if type(value) in _SCALAR_TYPES and _is_credential_name(name):
            return value if _REFERENCE.fullmatch(str(value)) else self._hide(value)
        return self.redact(value)

    def _hide(self, value: Any) -> Any:
        if isinstance(value, dict):
            return {key: self._hide(entry) for key, entry in value.items()}
        if isinstance(value, list):
            return [self._hide(entry) for entry in value]
        if value is None or value == "":
            return value
        self._hidden += 1
        number = self._numbers.setdefault(repr(value), len(self._numbers) + 1)
        placeholder = f"({'encrypted' if is_encrypted(value) else 'hidden'} value {number})"
        self._placeholders[str(value).strip("\"'")] = placeholder
        return placeholder

    def _redact_yaml(self, text: str) -> str:
        """Hide the secrets of YAML in a string, such as Helm values, and keep the rest of its text."""
        secrets = _find_secret_scalars(text, self._embedding + 1)
        if secrets is None:
            return str(self._hide(text))
        parts, position = [], 0
        self._embedding += 1
        for start, (source, is_partly_secret) in sorted(secrets.items()):
            header, _, body = source.partition("\n")
            parts.append(text[position:start])
            parts.append(f"{header}\n{self.redact(body)}" if is_partly_secret else self._hide(source))
            position = start + len(source)
        self._embedding -= 1
        return "".join(parts) + text[position:]

    def _redact_text(self, text: str, *, is_yaml: bool = False) -> str:
        if is_yaml or (":" in text and _SECRET_STRUCTURE.search(text)):
            text = self._redact_yaml(text)
        if _HINT.search(text.lower()) and (":" in text or "=" in text or " " in text):
            for pattern in _INLINE_SECRET_PATTERNS:
                text = re.sub(pattern, self._redact_match, text)
        return "\n".join(map(self._redact_line, text.split("\n"))) if has_credential(text) else text

    def _redact_line(self, line: str) -> str:
        """Hide a whole line if it still contains a credential, whatever key it is stored under."""
        if not has_credential(line) or line.strip().startswith("-----BEGIN"):
            return line
        return line.replace(line.strip(), self._hide(line.strip()))

    def _redact_match(self, match: re.Match[str]) -> str:
        value = match["value"].rstrip()
        if PLACEHOLDER.fullmatch(value.strip("\"',} ")) or _REFERENCE.fullmatch(value.strip("\"'")):
            return match[0]
        line_start = match.string.rfind("\n", 0, match.start("value")) + 1
        if _IMAGE_LINE.fullmatch(match.string, line_start, match.start("value") + len(value)):
            return match[0]
        start = match.start("value") - match.start()
        end = start + len(value)
        return f"{match[0][:start]}{self._hide(value)}{match[0][end:]}"


def is_encrypted(value: Any) -> bool:
    """Return whether SOPS has encrypted a value."""
    return isinstance(value, str) and value.startswith("ENC[")


def _has_only_secrets(parent: dict[str, Any], key: str, value: Any) -> bool:
    if key == "data":
        return parent.get("kind") == "Secret"
    if key == "fake":  # This SecretStore provider holds its values inline.
        return isinstance(value, dict)
    return key in _SECRET_FIELDS or key == LAST_APPLIED


def _find_secret_scalars(text: str, embedding: int) -> dict[int, tuple[str, bool]] | None:
    """Return the source of each scalar with a secret by its offset, and whether only a part is secret.

    Return None if the text can have a secret whose position is unknown.
    """
    if embedding > _MAX_EMBEDDING or _SHIFTS_POSITIONS.search(text):
        return None
    # These replacements keep every position, and make the template of an ApplicationSet valid YAML.
    plain = _TEMPLATE_LINE.sub(lambda match: "#" * len(match[0]), text)
    plain = _TEMPLATE_ACTION.sub(lambda match: "$".ljust(len(match[0]), "x"), plain)
    line_starts = [0, *accumulate(len(line) + 1 for line in text.split("\n"))]
    scalars = {}
    for document in load_documents(f"{plain}\n"):
        if document.error or document.duplicate_keys or document.ambiguities:
            return None
        redacted = Redactor(embedding=embedding).redact(document.value)
        for node, replacement in _changed_scalars(document.positions(), redacted):
            start, end = (
                line_starts[mark.line - 1] + mark.column - 1 for mark in (node.mark, node.end or node.mark)
            )
            is_partly_secret = node.is_literal_block and not PLACEHOLDER.fullmatch(replacement)
            scalars[start] = text[start:end].rstrip(), is_partly_secret
    return scalars


def _changed_scalars(node: Node, redacted: Any) -> Iterator[tuple[Node, str]]:
    if not node.entries and node.value != redacted:
        yield node, redacted
    for key, entry in node.entries.items():
        yield from _changed_scalars(entry.node, redacted[key])


@lru_cache(maxsize=_CACHE_SIZE)
def _is_credential_name(name: str) -> bool:
    return _CREDENTIAL_NAME.search(name) is not None


@lru_cache(maxsize=_CACHE_SIZE)
def _may_have_secret(text: str) -> bool:
    """Return whether a text needs a closer look. Regions share most of the lines of their long texts."""
    if "\n" in text:
        return any(map(_may_have_secret, text.split("\n")))
    if _HINT.search(text.lower()) and _INLINE_SECRET_START.search(text):
        return True
    return has_credential(text) or (
        (" " in text or ":" in text) and _SECRET_STRUCTURE.search(text) is not None
    )


def _is_flag_value(flag: Any, value: Any) -> bool:
    """Return whether `value` is the argument after an option such as `--password`."""
    if not isinstance(flag, str) or not isinstance(value, str) or not flag.startswith("--"):
        return False
    is_literal = not value.startswith("-") and not _REFERENCE.fullmatch(value)
    return is_literal and "=" not in flag and _is_credential_name(flag)
