"""Parse and format QEMU command lines and their `key=value,...` properties, and remove passwords. No I/O."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any, Final

from dwcp_runtime.vms.config_limits import load_json
from dwcp_runtime.vms.hardware import DefinitionError, name_set

_MAX_KEY_LENGTH: Final = 256
_KEY: Final = re.compile(r"[A-Za-z0-9_.-]+")
_UNAMBIGUOUS: Final = re.compile(r"[^=,{][^=,]*")
"""QEMU takes any other first value for a key or for JSON, unless its key is written out."""

_FREE_VALUE_OPTIONS: Final = frozenset({"append", "name", "uuid"})
"""Options whose value may begin with a `-`."""

ENABLED: Final = name_set("on yes true y")
"""The spellings of a true boolean."""

FLAG_OPTIONS: Final = name_set(
    "enable-kvm full-screen no-acpi no-fd-bootchk no-hpet no-reboot no-shutdown no-user-config nodefaults "
    "nodefconfig nographic snapshot usb win2k-hack"
)
"""Options that take no value. An argument that follows one of them is a disk image."""


@dataclass(frozen=True)
class Option:
    """One option. `name` has no leading dashes, and is empty for a positional argument."""

    name: str
    value: str | None = None

    @property
    def argv(self) -> list[str]:
        return [*([f"-{self.name}"] if self.name else []), *([] if self.value is None else [self.value])]

    def properties(self, first: str = "") -> dict[str, str]:
        return parse_properties(self.value or "", first)


def parse_command_line(definition: str) -> tuple[str, list[Option]]:
    """Return the program and the options in a JSON list of arguments. Raises DefinitionError."""
    try:
        argv = load_json(definition)
    except ValueError:
        argv = None
    is_argv = isinstance(argv, list) and all(
        isinstance(argument, str) and "\0" not in argument for argument in argv
    )
    if not is_argv or not argv:
        raise DefinitionError("the VM configuration is not a valid QEMU command line")
    program = "qemu-system-x86_64" if argv[0].startswith("-") else argv.pop(0)
    return program, list(_parse_options(argv))


def _parse_options(argv: Sequence[str]) -> Iterator[Option]:
    at = 0
    while at < len(argv):
        argument = argv[at]
        at += 1
        if not argument.startswith("-"):
            yield Option("", argument)
            continue
        name = argument.lstrip("-")
        has_value = (
            at < len(argv)
            and name not in FLAG_OPTIONS
            and (not argv[at].startswith("-") or name in _FREE_VALUE_OPTIONS)
        )
        yield Option(name, argv[at] if has_value else None)
        at += has_value


def parse_properties(value: str, first: str = "") -> dict[str, str]:
    """Return the keys and values in one argument. `first` is the key of the first value if it has none.

    JSON is converted to QEMU's equivalent dotted keys, so every value is a string. Raises DefinitionError.
    """
    if value.startswith("{"):
        try:
            return dict(_flattened(load_json(value), ""))
        except ValueError:
            raise DefinitionError(
                f"the VM configuration has an invalid QEMU option value: {value[:80]!r}"
            ) from None
    properties: dict[str, str] = {}
    # A doubled comma is a literal comma.
    for number, part in enumerate(value.replace(",,", "\0").split(",")):
        key, equals, text = part.replace("\0", ",").partition("=")
        if not equals and number == 0 and first:
            key, text = first, key
        properties[key] = text if equals or number == 0 else "on"
    return properties


def _flattened(value: Any, key: str) -> Iterator[tuple[str, str]]:
    if len(key) > _MAX_KEY_LENGTH:
        raise ValueError(key)
    if isinstance(value, (dict, list)):
        for name, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _flattened(inner, f"{key}.{name}" if key else str(name))
    elif value is not None:
        yield key, format_value(value)


def is_key(key: str) -> bool:
    """Whether QEMU reads this as exactly one key. Keys cannot be escaped."""
    return _KEY.fullmatch(key) is not None


def format_properties(properties: Mapping[str, Any], first: str = "") -> str:
    """Return one argument in which QEMU finds exactly these keys and values. Raises DefinitionError."""
    items: list[str] = []
    for key, value in properties.items():
        if not is_key(key):
            raise DefinitionError(f"the VM configuration has an invalid QEMU option key: {key[:80]!r}")
        text = format_value(value).replace(",", ",,")
        is_implied = key == first and not items and _UNAMBIGUOUS.fullmatch(text)
        items.append(text if is_implied else f"{key}={text}")
    return ",".join(items)


def format_value(value: Any) -> str:
    return ("off", "on")[value] if isinstance(value, bool) else str(value)


def strip_passwords(argv: Sequence[str]) -> list[str]:
    """Return the command line without SPICE passwords and inline secrets."""
    stripped = list(argv)
    for at, option in enumerate(stripped[:-1]):
        name = option.lstrip("-") if option.startswith("-") else ""
        if name == "spice":
            stripped[at + 1] = _without_key(stripped[at + 1], "", "password")
        elif name == "object" and parse_properties(stripped[at + 1], "qom-type").get("qom-type") == "secret":
            stripped[at + 1] = _without_key(stripped[at + 1], "qom-type", "data")
    return stripped


def _without_key(value: str, first: str, key: str) -> str:
    """Remove a key from the properties. If they do not have it, return them unchanged."""
    properties = parse_properties(value, first)
    if properties.pop(key, None) is None:
        return value
    return format_properties({name: properties[name] for name in properties if is_key(name)}, first)


def has_display_password(argv: Sequence[str]) -> bool:
    """Return whether a graphical console requires a password, which may have been set through the monitor."""
    return any(_requires_password(option, value) for option, value in pairwise(argv))


def _requires_password(option: str, value: str) -> bool:
    match option:
        case "-vnc" | "--vnc":
            properties = parse_properties(value, "vnc")
            return properties.get("password") == "on" or "password-secret" in properties
        case "-spice" | "--spice":
            return parse_properties(value).get("disable-ticketing", "off") == "off"
    return False
