"""Shell code that keeps a script from replacing or deleting a file that it did not create.

The directory for a VM's disks may hold the files of other VMs, also under the names that we need. A name
therefore proves nothing. Each VM has a private work directory inside that directory, named after a hash of
the VM's identity. A script builds every file there, records its inode, size and modification time in
`created`, and renames it into place without replacing anything. A file is ours only while it matches its
record, so a disk stops being ours as soon as a VM writes to it.

Each line of `created` has an inode, a size, a modification time and a file name.
"""

from __future__ import annotations

import hashlib
import shlex
from collections.abc import Iterable
from typing import Final

FUNCTIONS: Final = """\
exists() { [ -e "$1" ] || [ -L "$1" ]; }
stamp() { stat -c '%i %s %.9Y' -- "$1"; }
record() { stamped=$(stamp "$1") && echo "$stamped $2" >> "$WORK/created"; }
recorded_as() { exists "$1" && grep -qsxF -e "$(stamp "$1") $2" "$WORK/created"; }
is_ours() { recorded_as "$1" "$1"; }
discard() { ! is_ours "$1" || rm -- "$1"; }
refuse() {
  printf '%s %s %s\\n' "$PWD/$1 already exists, and NovaCron did not create it or it has changed since." \\
    "If this VM has already run from it, start the VM directly." \\
    "Otherwise, move the file or choose another directory." >&2
  exit 1
}
move() {
  ! exists "$2" || refuse "$2"
  mv -n -T -- "$1" "$2" || exit
  ! exists "$1" || refuse "$2"
}
put() { record "$1" "$2" || exit; move "$1" "$2"; }"""
"""They expect `WORK` to name the work directory, and take file names relative to the current directory."""

REMOVE_WORK_DIRECTORY: Final = 'rm -r -- "$WORK"'


def digest(*identity: str) -> str:
    """Return a short hash for use in names that nothing else would choose."""
    return hashlib.sha256("\0".join(identity).encode(errors="backslashreplace")).hexdigest()[:16]


def work_directory(identity: str) -> str:
    """Return the name of the work directory of the VM with this UUID (or this name, if it has no UUID)."""
    return f".novacron-{digest(identity)}"


def require_free(names: Iterable[str]) -> list[str]:
    """Exit if one of these names is taken by a file that is not ours."""
    quoted_names = shlex.join(dict.fromkeys(names))
    check = '  ! exists "$file" || is_ours "$file" || refuse "$file"'
    return [f"for file in {quoted_names}; do", check, "done"] if quoted_names else []
