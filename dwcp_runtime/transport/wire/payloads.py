"""Convert between a frame's fields and its payload.

Each frame declares its layout with the `frame` decorator.
"""

from __future__ import annotations

import inspect
import struct
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, ClassVar, Final, NamedTuple, dataclass_transform

from dwcp_runtime.transport.wire import limits
from dwcp_runtime.transport.wire.capabilities import NONE, Capability


class Frame:
    """The base class of all frames except BLOCK, whose body stays in the caller's buffer."""

    __slots__ = ()
    TYPE: ClassVar[int]


class TrailingField(NamedTuple):
    """A variable-length field that fills the rest of a payload.

    Its length in bytes varies in units of `step`.
    """

    name: str
    min_length: int
    max_length: int
    step: int = 1
    pack: Callable[[Any], bytes] = bytes
    parse: Callable[[bytes], Any] = bytes
    """Raises `ValueError` for an invalid value."""


def text_field(name: str, max_length: int, min_length: int = 0) -> TrailingField:
    return TrailingField(name, min_length, max_length, 1, str.encode, bytes.decode)


def fingerprints_field(name: str, min_count: int = 0) -> TrailingField:
    return TrailingField(
        name,
        8 * min_count,
        8 * limits.MAX_FINGERPRINTS,
        8,
        lambda numbers: struct.pack(f">{len(numbers)}Q", *numbers),
        lambda data: struct.unpack(f">{len(data) // 8}Q", data),
    )


def rows_field(name: str, struct_format: str, min_rows: int = 1) -> TrailingField:
    row = struct.Struct(f">{struct_format}")
    return TrailingField(
        name,
        min_rows * row.size,
        limits.MAX_ENTRIES * row.size,
        row.size,
        lambda rows: b"".join([row.pack(*each) for each in rows]),
        lambda data: tuple(row.iter_unpack(data)),
    )


def _parse_boolean(value: int) -> bool:
    if value > 1:
        raise ValueError(f"a boolean field is {value}, expected 0 or 1")
    return value == 1


GROUP_BITMAP_BYTES: Final = limits.MAX_FINGERPRINTS // limits.GROUP_PAGES // 8
"""The size of the `groups` bitmap in REVIEW."""

_FIELD_PARSERS: Final[dict[str, Callable[[Any], Any]]] = {
    "retryable": _parse_boolean,
    "baseline_known": _parse_boolean,
    "baseline": lambda root: root if any(root) else None,
    "groups": lambda data: int.from_bytes(data, "big"),
}
"""Parsers for fields that are neither integers nor raw bytes, by field name."""

_FIELD_SERIALIZERS: Final[dict[str, Callable[[Any], Any]]] = {
    "baseline": lambda root: root or b"",
    "groups": lambda groups: groups.to_bytes(GROUP_BITMAP_BYTES, "big"),
}


class Layout:
    """The payload layout of one frame type, and the capability that it requires. Lengths are in bytes."""

    def __init__(
        self,
        frame_class: type[Frame],
        names: list[str],
        struct_format: str,
        trailing: TrailingField | None,
        needs: Capability,
        parsers: dict[str, Callable[[Any], Any]],
    ) -> None:
        self.frame_class = frame_class
        self.name = frame_class.__name__.upper()
        self.required_capability = needs
        self._fixed = struct.Struct(f">{struct_format}")
        self._fields = [name for name in names if trailing is None or name != trailing.name]
        self._parsers = {**_FIELD_PARSERS, **parsers}
        self._trailing = trailing
        self.min_length = self._fixed.size + (trailing.min_length if trailing else 0)
        self.max_length = self._fixed.size + (trailing.max_length if trailing else 0)
        self._step = trailing.step if trailing else 1

    def pack(self, frame: Frame) -> bytes:
        values = [getattr(frame, name) for name in self._fields]
        for index, name in enumerate(self._fields):
            if name in _FIELD_SERIALIZERS:
                values[index] = _FIELD_SERIALIZERS[name](values[index])
        fixed = self._fixed.pack(*values)
        return fixed + self._trailing.pack(getattr(frame, self._trailing.name)) if self._trailing else fixed

    def parse(self, payload: bytes) -> Frame:
        """Return the frame for a payload. Raise `ValueError` if a field is out of range."""
        values = dict(zip(self._fields, self._fixed.unpack_from(payload), strict=True))
        for name in values.keys() & self._parsers.keys():
            values[name] = self._parsers[name](values[name])
        if self._trailing:
            values[self._trailing.name] = self._trailing.parse(payload[self._fixed.size :])
        return self.frame_class(**values)

    def allows_length(self, length: int) -> bool:
        return self.min_length <= length <= self.max_length and (length - self.min_length) % self._step == 0

    @property
    def allowed_lengths(self) -> str:
        """The valid payload lengths, as text for an error message."""
        if self.min_length == self.max_length:
            return str(self.min_length)
        steps = "" if self._step == 1 else f" in steps of {self._step}"
        return f"{self.min_length}..{self.max_length}{steps}"


BLOCK_TYPE: Final = 0x20
"""The frame type number of BLOCK, which has no layout."""

LAYOUTS: Final[dict[int, Layout]] = {}
"""The layout of every frame except BLOCK, by frame type number."""


@dataclass_transform(frozen_default=True, kw_only_default=True, field_specifiers=(field,))
def frame[FrameT: Frame](
    frame_type: int,
    struct_format: str = "",
    trailing: TrailingField | None = None,
    *,
    needs: Capability = NONE,
    **parsers: Callable[[Any], Any],
) -> Callable[[type[FrameT]], type[FrameT]]:
    """Return a class decorator that makes a frozen dataclass and registers its layout in `LAYOUTS`.

    Args:
        struct_format: The `struct` format of the fixed-size fields, with the class's own fields before
            inherited ones.
        trailing: The variable-length field that follows them.
        needs: The capability that must be negotiated for this frame.
        **parsers: Functions that convert the unpacked number of a field to its value, by field name.

    Raises:
        ValueError: Another frame already has the number `frame_type`.
    """

    def register(frame_class: type[FrameT]) -> type[FrameT]:
        if frame_type == BLOCK_TYPE or frame_type in LAYOUTS:
            owner = "BLOCK" if frame_type == BLOCK_TYPE else LAYOUTS[frame_type].frame_class.__name__
            raise ValueError(
                f"frame type {frame_type:#04x} of {frame_class.__name__} is already used by {owner}; "
                "choose an unused number"
            )
        own_fields = inspect.get_annotations(frame_class)
        decorated = dataclass(frozen=True, kw_only=True, slots=True)(frame_class)
        decorated.TYPE = frame_type
        names = sorted(decorated.__dataclass_fields__, key=lambda name: name not in own_fields)  # type: ignore[attr-defined]
        LAYOUTS[frame_type] = Layout(decorated, names, struct_format, trailing, needs, parsers)
        return decorated

    return register
