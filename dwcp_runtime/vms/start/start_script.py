"""The building blocks of a start script, which the user reviews and then runs on the target host.

The shell code here downloads and verifies the disks, checks prerequisites and commits the failover. It is
safe for any VM name.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final
from urllib.parse import quote

from charts_py.contract.access import http_paths
from charts_py.contract.program.terminal import escape_line
from dwcp_runtime.vms.hardware import Difference, shorten
from dwcp_runtime.vms.recovery_points.record import Record, StateFile
from dwcp_runtime.vms.recovery_points.store_layout import encode_vm_name, thin_disk_etag, thin_file
from dwcp_runtime.vms.recovery_points.vm_config import FailoverIds, read_vm_uuid
from dwcp_runtime.vms.start import api_requests, ownership

KERNEL_LOST: Final = "direct kernel boot (the VM boots from its disks)"

VARIABLES_LOST: Final = "UEFI variables (the VM boots from the first disk that it finds)"
TPM_LOST: Final = "TPM state, such as disk encryption keys (have the recovery keys ready)"
SECURE_BOOT_LOST: Final = "Secure Boot (the VM starts with it turned off)"
OTHER_SETTINGS_LOST: Final = "all other settings of the source VM"

MISSING_HEADER: Final = "This host lacks:"
"""Released versions of `dwcp failover` and `dwcp move` look for this line."""

UNVERIFIED_PREFIX: Final = "# cannot verify "
"""Begins the line of a checksum list that says why a disk could not be read. The disk may well be intact."""

_NOT_COMMITTED: Final = (
    "The region did not confirm the failover. Commit it later with: POST $url $commit. With "
    "ALLOW_UNCOMMITTED=yes in its environment, this script continues anyway."
)

_CHECKSUM_FAILED: Final = (
    "A disk in $PWD does not match this recovery point. To download it again, remove the disks marked FAILED "
    "and run the script again. If that fails too, the recovery point is damaged: request the script for an "
    "older one with &point=NAME."
)

_DISK_DAMAGED: Final = (
    "$1 is damaged in this recovery point. Request the script for an older one with &point=NAME."
)

_REPLACE_UNVERIFIED: Final = "Replace an unverified download of another recovery point. No VM has used it."

MARK_PARTIAL: Final = "partial=yes"
"""Lets the script finish, but with exit code 8, because the result is not the requested one."""

EXIT_IF_PARTIAL: Final = '[ -z "$partial" ] || exit 8'

_HEREDOC_END: Final = "END_OF_FILE"

EXIT_AFTER_CHECKS: Final = '[ "${UNTIL-}" != looked ] || exit 0'
"""With `UNTIL=looked`, the script only reports missing prerequisites and downloads nothing."""

EXIT_BEFORE_START: Final = '[ "${UNTIL-}" != defined ] || exit 0'
"""With `UNTIL=defined`, the script sets everything up but leaves the VM off."""


@dataclass(frozen=True, kw_only=True)
class RemotePoint:
    """A recovery point as a start script accesses it through the API. The methods return shell code."""

    record: Record
    vm: str
    """The VM's handle in API paths, which may differ from its name on the source host."""
    api: str
    """The base URL of the API, such as `https://api.example`."""
    token: str
    """A scoped token for this recovery point only. It consists of letters, digits, `.`, `_` and `-`."""
    failover_ids: FailoverIds = ()
    """The failover IDs that the VM gets, the new one last. Empty if it gets none."""
    stays_off: bool = False
    """Define the VM without starting it, because it was shut off at this recovery point."""
    skipped: str | None = None
    """The latest recovery point, if it is damaged and the region has fallen back to this one."""

    @property
    def state(self) -> Mapping[str, StateFile]:
        """The recovery point's state files by name."""
        return {each.name: each for each in self.record.state}

    @property
    def directory_name(self) -> str:
        """The VM's handle as a file name, with all special characters percent-encoded."""
        return encode_vm_name(self.vm)

    @property
    def identity(self) -> str:
        """The VM's UUID, or its name if it has none."""
        return read_vm_uuid(self.record) or self.vm

    @property
    def disk_files(self) -> list[str]:
        return [thin_file(disk.name) for disk in self.record.disks]

    @property
    def api_path(self) -> str:
        return f"{http_paths.API_VMS}/{quote(self.vm, safe='')}"

    def new_script(self) -> StartScript:
        if self.skipped is None:
            return StartScript()
        fallback = (
            f"the changes up to recovery point {self.skipped}, which is damaged (this script falls back to "
            f"{self.record.point_name})"
        )
        return StartScript(shortfalls=[fallback])

    def wrap_script(self, *lines: str) -> list[str]:
        """Wrap the lines in a subshell that exits at the first failure, without ending the user's shell."""
        return [
            "(",
            "set -eu",
            *comment("This URL must reach the regional API from this host, over a trusted connection."),
            f"API={shlex.quote(self.api)}",
            f'COPY="$API{self.api_path}/points/{self.record.point_name}"',
            *comment(
                "This token gives access to this recovery point only, for 24 hours. curl reads it from "
                "standard input because all users can see command lines."
            ),
            f"RIGHT={self.token}",
            *api_requests.functions(),
            "partial=",
            *lines,
            EXIT_IF_PARTIAL,
            ")",
        ]

    def enter_directory(self, directory: str) -> list[str]:
        """Create `directory` if necessary, change to it, and set up the VM's work directory in it."""
        # Keep a leading dash from being read as an option.
        quoted = shlex.quote(f"./{directory}" if directory.startswith("-") else directory)
        find_if_private = f'find {quoted} -prune -type d -user "$(id -u)" ! -perm -020 ! -perm -002'
        unsafe = (
            f"{directory} is a symbolic link, belongs to another user, or is writable by other users. "
            "Choose another directory."
        )
        return [
            *comment("Only this user may read the disks."),
            "umask 077",
            f"mkdir -p -m 711 {quoted}",
            f'[ -n "$({find_if_private})" ] || {{',
            f"  echo {shlex.quote(unsafe)} >&2",
            "  exit 1",
            "}",
            f"cd {quoted}",
            *comment(
                "The script builds its files in WORK and records each one that it moves into place. It never "
                "replaces or deletes any other file in this directory."
            ),
            f'WORK="$PWD/{ownership.work_directory(self.identity)}"',
            'mkdir -p "$WORK"',
            """trap 'rm -f -- "$WORK/domain.xml"; rmdir "$WORK" 2> /dev/null || :' EXIT""",
            *ownership.FUNCTIONS.splitlines(),
        ]

    def download(self) -> list[str]:
        """Download all disks as thin qcow2 into the current directory, and verify them."""
        return [
            *comment("Let the replica store compute the checksums during the download."),
            'ask -s -o /dev/null "$COPY/SHA256SUMS-qcow2.txt" &',
            *comment("An interrupted download resumes only if the content, identified by $2, is the same."),
            "get() {",
            *(f"  {each}" for each in comment(_REPLACE_UNVERIFIED)),
            '  if [ -e "$WORK/$1.unverified" ] && [ "$(cat "$WORK/$1.unverified")" != "$2" ]; then',
            '    discard "$1"',
            '    rm -f -- "$WORK/$1".*.part',
            "  fi",
            '  ! is_ours "$1" || return 0',
            '  echo "$2" > "$WORK/$1.unverified"',
            '  part="$WORK/$1.$2.part"',
            "  for try in 1 2 3; do",
            r"""    retry -C - -H "If-Range: \"$2\"" -o "$part" "$COPY/$1" && {""",
            '      put "$part" "$1" || return 1',
            "      return 0",
            "    }",
            '    case "$code $status" in',
            *(f"      {each}" for each in comment("If curl cannot resume, start over.")),
            '      "33 "* | "22 416 "*) rm "$part" ;;',
            '      "22 409 "*)',
            f'        echo "{_DISK_DAMAGED}" >&2',
            "        return 1 ;;",
            "      *) return 1 ;;",
            "    esac",
            "  done",
            "  return 1",
            "}",
            *(f"get {thin_file(disk.name)} {thin_disk_etag(disk)}" for disk in self.record.disks),
            *self.fetch_checksums(),
            'echo "$sums" | sha256sum -c || {',
            *(
                f"  {each}"
                for each in comment("Have the replica store check whether its own data is damaged.")
            ),
            """  ask -s "$COPY/SHA256SUMS-qcow2.txt?reread=true" | grep ' is damaged: ' >&2 || :""",
            f'  echo "{_CHECKSUM_FAILED}" >&2',
            "  exit 1",
            "}",
            'rm -f -- "$WORK"/*.unverified',
        ]

    def fetch_checksums(self) -> list[str]:
        """Set `sums` to the checksums of the disks. Exit if the replica store cannot read them."""
        return [
            'sums=$(retry -sS "$COPY/SHA256SUMS-qcow2.txt")',
            f"""if echo "$sums" | grep '^{UNVERIFIED_PREFIX}' >&2; then exit 1; fi""",
        ]

    def commit_failover(self, *, has_failover_ids: bool = False) -> list[str]:
        """Return the command that commits the failover.

        `has_failover_ids` says whether the IDs were written into the VM's configuration, so that the replica
        store can recognize its future recovery points.
        """
        body = {"point": self.record.point_name} | (
            {"start": self.failover_ids[-1]} if has_failover_ids and self.failover_ids else {}
        )
        return [
            *comment("Commit the failover, so that the source VM cannot replace any recovery points."),
            f"commit='{json.dumps(body)}'",
            f'url="$API{self.api_path}/takeover"',
            'retry -sS -o /dev/null -d "$commit" "$url" || {',
            *(
                f"  {line}"
                for line in comment("A 4xx status is the region's refusal, unless a proxy sent it.")
            ),
            '  case "$status" in 408* | 429* | *" text/"*) ;; 4*) exit 1 ;; esac',
            f'  echo "{_NOT_COMMITTED}" >&2',
            '  [ "${ALLOW_UNCOMMITTED-}" = yes ] || exit 1',
            "}",
        ]


@dataclass(kw_only=True)
class StartScript:
    """The commands that start a VM, and the notes that the user should read first."""

    commands: Sequence[str] = ()
    differences: list[Difference] = field(default_factory=list)
    prerequisites: list[str] = field(default_factory=list)
    """What the target must provide, because it is not part of the recovery point."""
    lost: list[str] = field(default_factory=list)
    """What is not restored from the source VM."""
    created_files: list[str] = field(default_factory=list)
    """Logs, sockets and other files that a standalone QEMU creates in the VM's directory."""
    shortfalls: list[str] = field(default_factory=list)
    """The losses that the script also prints, and that make it exit with 8."""

    def report_shortfalls(self) -> list[str]:
        """Return the commands that report `shortfalls`. They belong after `EXIT_BEFORE_START`."""
        messages = [shlex.quote(escape_line(f"Not restored: {shorten(each)}")) for each in self.shortfalls]
        return [*(f"printf '%s\\n' {each} >&2" for each in messages), MARK_PARTIAL] if messages else []

    def add_difference(self, setting: str, *, source: str, target: str, hint: str) -> None:
        self.differences.append(
            Difference(what=setting, was=shorten(source), now=shorten(target), change=hint)
        )

    def render(self, precondition: str) -> str:
        """Return the complete script, headed by comments with `precondition` and the notes to review."""
        lines = comment(f"BEFORE YOU RUN THIS SCRIPT: {precondition}")
        if self.differences or self.prerequisites or self.lost:
            lines += ["#", *comment("Also review the following:")]
        for difference in self.differences:
            lines += comment(f"- {difference}. To change it, add {difference.change}.")
        for need in self.prerequisites:
            lines += comment(f"- Required on the target: {need}")
        for lost in self.lost:
            lines += comment(f"- Not restored: {lost}")
        return "\n".join([*lines, "", *self.commands]) + "\n"


def comment(text: str, width: int = 110) -> list[str]:
    """Return `text` as wrapped shell comments, with control characters escaped."""
    tokens, lines = escape_line(text).split(" "), ["#"]
    for token in tokens:
        if len(lines[-1]) + len(token) + 1 > width and lines[-1] != "#":
            lines.append("#")
        lines[-1] += f" {token}"
    return [each.rstrip() for each in lines]


def format_command(groups: Iterable[Sequence[str]]) -> list[str]:
    """Format one quoted command, with each group of arguments on a line of its own."""
    first, *more = [" ".join(map(shlex.quote, group)) for group in groups]
    lines = [first, *(f"  {each}" for each in more)]
    return [*(f"{each} \\" for each in lines[:-1]), lines[-1]]


def write_file(path: str, content: str) -> list[str]:
    """Write `content`, unexpanded, to `path`. The shell expands `path`, so the caller must quote it."""
    end, lines = _HEREDOC_END, content.splitlines()
    taken = set(lines)
    while end in taken:
        end += "_"
    return [f"cat > {path} <<'{end}'", *lines, end]


def check_prerequisites(files: Sequence[str], checks: Iterable[str] = ()) -> list[str]:
    """Return commands that look for `files` and run `checks`, which call `lacks MESSAGE` on failure.

    All missing prerequisites are reported together, and the script then exits before it downloads anything.
    """
    return [
        *comment("Check the prerequisites before downloading anything."),
        "missing=",
        "lacks() {",
        '  missing="$missing- $1',
        '"',
        "}",
        *(f"""[ -e {shlex.quote(name)} ] || lacks {_quoted_path(name)}""" for name in files),
        *checks,
        '[ -z "$missing" ] || {',
        f"""  printf '{MISSING_HEADER}\\n%s' "$missing" >&2""",
        "  exit 1",
        "}",
        EXIT_AFTER_CHECKS,
    ]


def _quoted_path(name: str) -> str:
    return shlex.quote(name) if name.startswith("/") else f'"$PWD/"{shlex.quote(name)}'
