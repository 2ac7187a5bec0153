"""The output of `dwcp send` after a transfer of several files."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from charts_py.contract.program.terminal import escape_line
from charts_py.contract.program.wording import format_size
from dwcp_runtime.cli.shared import console, progress_line
from dwcp_runtime.cli.shared.quantities import format_duration
from dwcp_runtime.transport.progress import State

if TYPE_CHECKING:
    from dwcp_runtime.transport.send.multi_file_sender import MultiFileSender

_MAX_LISTED_FILES: Final = 20


def report_many(
    sender: MultiFileSender, *, list_changes: bool = False, is_dry: bool = False, quiet: bool = False
) -> dict[str, Any]:
    """Print the outcome, and return the additional fields for `--json`.

    With `list_changes`, also print every change.
    """
    if list_changes:
        for name, change in sender.changes:
            console.out(escape_line(f"{change:<6} {name}"))
    skipped = sender.skipped
    for file in skipped[:_MAX_LISTED_FILES]:
        console.err(escape_line(f"dwcp: {file.path}: {file.reason}"))
    if len(skipped) > _MAX_LISTED_FILES:
        console.err(f"dwcp: and {len(skipped) - _MAX_LISTED_FILES} more; use --json to list all of them")
    succeeded = sender.progress().state is State.DONE and not skipped
    if not (quiet and succeeded):
        console.err(_summary(sender, is_dry=is_dry))
    return {
        "files": sender.files,
        "unchanged": sender.unchanged,
        "unchanged_by_time": sender.unchanged_by_time,
        "left_behind": {},
        "changes": ({"change": change.value, "name": name} for name, change in sender.changes),
        "left": [{"path": file.path, "reason": file.reason} for file in skipped],
    }


def _summary(sender: MultiFileSender, *, is_dry: bool) -> str:
    progress = sender.progress()
    if progress.state is not State.DONE:
        return progress_line.summary(progress)
    files = f"{sender.files} files, {sender.unchanged} unchanged"
    if is_dry:
        pending = sum(1 for _ in sender.changes)
        return f"{progress.name}: {files}; nothing was changed, {pending} changes are pending"
    unverified = ["the files listed above"] if sender.skipped else []
    if sender.unchanged_by_time:
        unverified.append(
            "files skipped because their size and modification time match "
            f"({_format_file_count(sender.unchanged_by_time)}; use --checksum to compare their contents)"
        )
    if not unverified:
        return f"{progress_line.summary(progress)}; {files}"
    return (
        f"{progress.name}: {files}, {format_size(progress.wire)} sent in "
        f"{format_duration(progress.elapsed)}: complete and verified, except for {' and '.join(unverified)}"
    )


def _format_file_count(count: int) -> str:
    return "1 file" if count == 1 else f"{count} files"
