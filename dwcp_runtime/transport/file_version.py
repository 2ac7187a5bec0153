"""Which version of a file is sent, and what it may take the place of: what a sender says of both."""

from __future__ import annotations

import json
import os
import re
from dataclasses import asdict, dataclass
from typing import Any, Final, Self

NOTHING: Final = "nothing"
"""Only where no file has the name."""
ANYTHING: Final = "anything"
"""Only where a file has it, whichever that is."""
OLDER: Final = "older"
"""Unless the file there was changed later: no copy takes the place of a newer original."""

TAG: Final = re.compile(r"[0-9a-f]+-[0-9a-f]+-[0-9a-f]+")


def tag(status: os.stat_result) -> str:
    """Stands for what a file has in it: another one as soon as it is written to or replaced."""
    return f"{status.st_ino:x}-{status.st_size:x}-{status.st_mtime_ns:x}"


@dataclass(frozen=True, kw_only=True)
class Version:
    name: str
    modified: float
    """When its content last changed, in seconds since 1970."""
    tag: str

    @classmethod
    def from_stat(cls, name: str, status: os.stat_result) -> Self:
        return cls(name=name, modified=status.st_mtime, tag=tag(status))

    @classmethod
    def read(cls, fields: Any) -> Self:
        """From plain values. ValueError for what is none."""
        try:
            name, modified, tag = fields["name"], fields["modified"], fields["tag"]
        except (KeyError, TypeError):
            raise ValueError("a version must have the fields name, modified and tag") from None
        if not isinstance(name, str) or not isinstance(modified, int | float) or not isinstance(tag, str):
            raise ValueError("a version's name and tag must be strings, and modified must be a number")
        return cls(name=name, modified=modified, tag=tag)


@dataclass(frozen=True, kw_only=True)
class Origin:
    version: Version
    replaces: str = OLDER
    """One of the words above, or the tag of the only file that it may take the place of."""

    def to_json(self) -> str:
        return json.dumps({**asdict(self.version), "replaces": self.replaces})

    @classmethod
    def read(cls, text: str) -> Self:
        fields = json.loads(text)
        version, replaces = Version.read(fields), fields.get("replaces")
        if not is_valid_precondition(replaces):
            raise ValueError(
                f"replaces is {replaces!r:.80}, expected {NOTHING}, {ANYTHING}, {OLDER} or a tag"
            )
        return cls(version=version, replaces=replaces)


def is_valid_precondition(replaces: object) -> bool:
    return isinstance(replaces, str) and (
        replaces in (NOTHING, ANYTHING, OLDER) or TAG.fullmatch(replaces) is not None
    )
