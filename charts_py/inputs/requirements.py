"""Read the versions that a fleet repository pins in pip's requirements and constraints files."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.program.user_error import UserError
from charts_py.contract.text_encoding import decode

REQUIREMENTS: Final = "requirements.txt"
CONSTRAINTS: Final = "constraints.txt"

_NOVACRON: Final = re.compile(
    r"^novacron([-_]cli)?\s*(\[.*?\])?\s*@|^(-e\s+)?git\+\S*(/novacron(\.git)?@|egg=novacron([-_]cli)?(?![\w-]))",
    re.IGNORECASE,
)
_COMMIT: Final = re.compile(r"git\+\S+@([0-9a-fA-F]{7,64})(?=[#\s;]|$)")
_NAME: Final = re.compile(r"\w[\w.-]*")


def read_lines(path: Path) -> list[str]:
    """Return the logical lines without comments, as pip reads them. A missing file has none."""
    try:
        content = path.read_bytes() if path_checks.is_file(path) else b""
    except OSError as error:
        raise UserError(f"{path}: cannot be read: {error.strerror}") from error

    text = "\n".join(decode(content, "replace").splitlines())
    text = re.sub(r"(?m)(^|[ \t])#.*", "", text).replace("\\\n", "")
    return [line.strip() for line in text.splitlines() if line.strip()]


def package_name(requirement: str) -> str:
    """Return the normalized name at the start of a requirement, or an empty string for an option."""
    name = _NAME.match(requirement)
    return re.sub(r"[-_.]+", "-", name[0]).lower() if name else ""


def pinned_commit(root: Path) -> str | None:
    """Return the NovaCron commit that the repository pins, which may be abbreviated."""
    for line in read_lines(root / REQUIREMENTS):
        if _NOVACRON.search(line) and (commit := _COMMIT.search(line)):
            return commit[1].lower()
    return None


def locked_versions(root: Path) -> dict[str, str]:
    versions = {}
    for line in read_lines(root / CONSTRAINTS):
        if version := re.match(r"[\w.-]+\s*==\s*([^\s;]+)", line):
            versions[package_name(line)] = version[1]
    return versions
