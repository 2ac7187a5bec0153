"""Render the results of the transfer benchmark as Markdown."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Mapping, Sequence
from importlib import metadata
from typing import Final

from bench import report_file
from bench.dwcp import wan_link
from bench.dwcp.delta_transfer import DELTA_TOOLS
from bench.dwcp.raw_throughput import OTHER_TOOLS, TIMEOUT_FACTOR, default_congestion_control
from bench.dwcp.tools import iperf3
from bench.system_info import RunInfo, versions
from bench.verdict import Section, format_verdicts

_GOALS: Final = "Goals"
_METHOD: Final = "How it was measured"


def render(
    parts: Mapping[str, str],
    measured: Mapping[str, Section],
    problems: Sequence[str],
    about: str,
    previous: str = "",
) -> str:
    """Return the report: the goals first, and then one section for each part.

    Args:
        parts: The description of every part. Parts without a section are listed as missing.
        measured: The sections of the parts that ran.
        problems: The measurements that failed.
        about: When, where and how the benchmark ran.
        previous: An earlier report, in which only the measured parts are replaced. Each new section then
            starts with the first line of `about`, because the others were measured at another time.
    """
    old = report_file.parse_sections(previous)
    verdicts = [verdict for each in measured.values() for verdict in each.verdicts]
    old_goals = [
        line
        for line in old.get(_GOALS, "").splitlines()
        if not any(line.partition("**: ")[2].startswith(f"{verdict.goal}: ") for verdict in verdicts)
    ]
    run_note = f"Measured by itself: {about.splitlines()[0]}" if previous else ""
    texts = {
        each.title: "\n\n".join(filter(None, [run_note, *each.paragraphs])) for each in measured.values()
    }
    goals = "\n".join(filter(None, [*old_goals, format_verdicts(verdicts, problems)]))
    sections = {_GOALS: goals, **{title: old[title] for title in old if title not in (_GOALS, _METHOD)}}
    missing = [
        measured[part].omitted if part in measured else description for part, description in parts.items()
    ]
    omitted = ", ".join(filter(None, missing))
    run = "one run on one machine" + (f", of a part: {omitted} are not in it" if omitted else "")
    title = "# Moving a disk between regions: dwcp beside other ways"
    header = (
        [previous.partition("\n\n## ")[0]]
        if previous
        else [title, f"Made by `make bench-dwcp`: {run}.", about]
    )
    return report_file.render(*header, sections={**sections, **texts, _METHOD: _NOTES})


def describe_run(run_info: RunInfo, emulator: str, storage_note: str) -> str:
    """Describe the conditions of the run. `storage_note` is a sentence on where the files are stored."""
    tool_versions = {name: metadata.version(name) for name in ("uvloop", "zstandard", "blake3")}
    tool_versions |= {
        program: _version(program) for program in (tool.needs[0] for tool in (*OTHER_TOOLS, *DELTA_TOOLS))
    }
    control = f"The kernel's own congestion control: {default_congestion_control()}."
    return run_info.describe(
        f"Line: {wan_link.describe(emulator)}. {control} {storage_note}",
        versions(**tool_versions),
        cores_for="both ends and the line",
    )


def _version(program: str) -> str:
    option = {"ssh": "-V", "rclone": "version", "restic": "version"}.get(program, "--version")
    try:
        result = subprocess.run([program, option], capture_output=True, text=True, check=False)
    except OSError:
        return "not found here"
    output = result.stdout + result.stderr
    match = re.search(r"\d+(\.\d+)+\w*", output) or re.search(r"\d+", output)
    return match[0] if match else "?"


_NOTES: Final = f"""\
- Every tool moves the same file from a folder at one end into an empty one at the other. What arrives is
  compared; a file that differs counts as a failure. Files lie in memory except for images and in the part on
  memory. dwcp has its file on stable storage before it ends; the others leave that to the kernel.
- Wall time is that of the sending command with all it starts. Where the file is made at the receiver from a
  store (casync, borg, restic), that belongs to it. CPU is user and system time of all processes of one end,
  without what a receiver took before it listened.
  Peak memory is the largest sum of resident memory of all processes of one end at one time, looked at every
  50 ms; pages that processes share count for each of them, and pages of mapped files count as well.
- A receiver of dwcp that goes on running reads a file once more after it is there, to know its pages for the
  next transfer. Here it is ended instead, so that this is in no figure.
- Bytes on the line are those of IP packets both ways, by the counters of the sender's device; a packet that
  the card cuts into several counts its headers once.
- iperf3 moves as many bytes as the others, over all of its streams together: 1 and 8 streams always, then
  twice and half of the best so far until both are worse (1 to 32), or until one comes to {iperf3.CUTOFF:.0%}
  of what TCP can carry on the line. It uses the congestion control that ours told of, and the kernel's own
  choice as well where that is another.
- The queue in front of the line's rate holds 50 ms. The kernel is told not to remember what it learned of the
  other end by an earlier connection.
- Another tool is ended after {TIMEOUT_FACTOR:g} times what the line's rate takes, and its figure is a bound.
  "Not run" are others on lines for which the benchmark's time did not last (`--minutes`): lines that stand
  for their neighbours come first, then clean ones.
- The old version of an image lies at both ends beforehand. dwcp got it by a transfer before; casync, borg and
  restic have it in their stores at both ends; rsync finds it in its target's place. Tools that send all of it
  are run for one of the two ways only.
- A share of 100% and more means that iperf3, which starts slowly too, was slower in its own run.
- A goal is judged by medians; "no figure" says that something it needs was not measured."""
