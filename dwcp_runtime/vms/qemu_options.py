"""The words of a QEMU command line, and of their parts."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any, Final

from dwcp_runtime.vms.config_limits import load_json
from dwcp_runtime.vms.hardware import DefinitionError, words

_MAX_KEY: Final = 256
_KEY: Final = re.compile(r"[A-Za-z0-9_.-]+")
_UNAMBIGUOUS: Final = re.compile(r"[^=,{][^=,]*")
"""QEMU takes any other first value for a key or for JSON, unless its key is written out."""

_TAKES_ANY: Final = frozenset({"append", "name", "uuid"})
"""Options whose value may begin with a `-`."""

ENABLED: Final = words("on yes true y")
"""The spellings of a true boolean."""

ALONE: Final = words(
    "enable-kvm full-screen no-acpi no-fd-bootchk no-hpet no-reboot no-shutdown no-user-config nodefaults "
    "nodefconfig nographic snapshot usb win2k-hack"
)
"""Options without a value: a word behind them is a disk."""


@dataclass(frozen=True)
class Option:
    """An option without its dashes; an empty name for a word that stands alone."""

    name: str
    value: str | None = None

    @property
    def words(self) -> list[str]:
        return [*([f"-{self.name}"] if self.name else []), *([] if self.value is None else [self.value])]

    def parts(self, first: str = "") -> dict[str, str]:
        return parts(self.value or "", first)


def read(definition: str) -> tuple[str, list[Option]]:
    try:
        words = load_json(definition)
    except ValueError:
        words = None
    is_argv = isinstance(words, list) and all(isinstance(word, str) and "\0" not in word for word in words)
    if not is_argv or not words:
        raise DefinitionError("the VM configuration is not a valid QEMU command line")
    program = "qemu-system-x86_64" if words[0].startswith("-") else words.pop(0)
    return program, list(_options(words))


def _options(words: Sequence[str]) -> Iterator[Option]:
    at = 0
    while at < len(words):
        word = words[at]
        at += 1
        if not word.startswith("-"):
            yield Option("", word)
            continue
        name = word.lstrip("-")
        has_value = (
            at < len(words) and name not in ALONE and (not words[at].startswith("-") or name in _TAKES_ANY)
        )
        yield Option(name, words[at] if has_value else None)
        at += has_value


def parts(value: str, first: str = "") -> dict[str, str]:
    """Return the keys and values in one word. `first` is the key of the first value if it has none.

    JSON is converted to QEMU's equivalent dotted keys, so every value is a string. Raises DefinitionError.
    """
    if value.startswith("{"):
        try:
            return dict(_flattened(load_json(value), ""))
        except ValueError:
            raise DefinitionError(
                f"the VM configuration has an invalid QEMU option value: {value[:80]!r}"
            ) from None
    found: dict[str, str] = {}
    # Two commas are one that belongs to the text.
    for number, part in enumerate(value.replace(",,", "\0").split(",")):
        key, equals, given = part.replace("\0", ",").partition("=")
        if not equals and number == 0 and first:
            key, given = first, key
        found[key] = given if equals or number == 0 else "on"
    return found


def _flattened(value: Any, key: str) -> Iterator[tuple[str, str]]:
    if len(key) > _MAX_KEY:
        raise ValueError(key)
    if isinstance(value, (dict, list)):
        for name, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _flattened(inner, f"{key}.{name}" if key else str(name))
    elif value is not None:
        yield key, plain(value)


def is_key(key: str) -> bool:
    """Whether QEMU reads this as exactly one key. Keys cannot be escaped."""
    return _KEY.fullmatch(key) is not None


def joined(found: Mapping[str, Any], first: str = "") -> str:
    """Return one word in which QEMU finds exactly these keys and values. Raises DefinitionError."""
    written: list[str] = []
    for key, given in found.items():
        if not is_key(key):
            raise DefinitionError(f"the VM configuration has an invalid QEMU option key: {key[:80]!r}")
        text = plain(given).replace(",", ",,")
        is_implied = key == first and not written and _UNAMBIGUOUS.fullmatch(text)
        written.append(text if is_implied else f"{key}={text}")
    return ",".join(written)


def plain(value: Any) -> str:
    return ("off", "on")[value] if isinstance(value, bool) else str(value)


def without(words: Sequence[str]) -> list[str]:
    """The same command line without them."""
    found = list(words)
    for at, option in enumerate(found[:-1]):
        name = option.lstrip("-") if option.startswith("-") else ""
        if name == "spice":
            found[at + 1] = _without(found[at + 1], "", "password")
        elif name == "object" and parts(found[at + 1], "qom-type").get("qom-type") == "secret":
            found[at + 1] = _without(found[at + 1], "qom-type", "data")
    return found


def _without(value: str, first: str, key: str) -> str:
    """Untouched where it has no such key."""
    found = parts(value, first)
    if found.pop(key, None) is None:
        return value
    return joined({name: found[name] for name in found if is_key(name)}, first)


def guards_display(words: Sequence[str]) -> bool:
    """Whether a display asks for a password, which may also have come by the monitor."""
    return any(_asks(option, value) for option, value in pairwise(words))


def _asks(option: str, value: str) -> bool:
    match option:
        case "-vnc" | "--vnc":
            found = parts(value, "vnc")
            return found.get("password") == "on" or "password-secret" in found
        case "-spice" | "--spice":
            return parts(value).get("disable-ticketing", "off") == "off"
    return False
