"""The command line that all benchmarks share: options, updates to `results.md`, and exit codes."""

from __future__ import annotations

import argparse
import os
import signal
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

from bench import report_file
from bench.measure import DESCRIPTIVE_ERRORS, progress
from bench.system_info import RunInfo
from bench.verdict import Section, Verdict, print_verdicts, require_reached
from tests.harness.processes import Interrupted


def positive_int(text: str) -> int:
    """Parse an integer of at least 1, or raise `argparse.ArgumentTypeError`."""
    if not text.isdigit() or not int(text):
        raise argparse.ArgumentTypeError(f"{text!r}: at least 1")
    return int(text)


class Benchmark:
    """The command `python -m bench.NAME`, and the `results.md` next to its main module."""

    def __init__(self, file: str, description: str | None, *, runs: int = 0) -> None:
        """Create the argument parser.

        Args:
            file: The path of the benchmark's main module.
            description: The text for `--help`.
            runs: The default of `--runs`. With 0, the benchmark has no such option.
        """
        self.report_path = Path(file).with_name("results.md")
        self._parser = argparse.ArgumentParser(
            prog=f"python -m bench.{self.report_path.parent.name}", description=description
        )
        self.add_option("--write", action="store_true", help=f"also write {self.report_path.name}")
        if runs:
            self.add_option(
                "--runs",
                type=positive_int,
                default=runs,
                metavar="N",
                help=f"minimum runs of NovaCron (default: {runs})",
            )

    def add_option(self, flag: str, **kwargs: object) -> None:
        self._parser.add_argument(flag, **kwargs)  # type: ignore[arg-type]  # as argparse takes them

    def add_filter(self, flag: str, description: str, **kwargs: object) -> None:
        """Add a repeatable option that restricts what is measured. Its value is None if it is not given."""
        self.add_option(flag, action="append", help=f"only {description}; repeatable", **kwargs)

    def read_report(self) -> str:
        """Return the current `results.md`, or an empty string if there is none."""
        return self.report_path.read_text() if self.report_path.exists() else ""

    def run_parts(
        self,
        options: argparse.Namespace,
        *header: str,
        parts: Mapping[str, Callable[[RunInfo], Iterator[tuple[Section, str]]] | None],
        footer: Mapping[str, str] | None = None,
    ) -> Iterator[str]:
        """Run the selected parts, and yield the whole report each time a part updates its section.

        Args:
            options: The parsed command line.
            header: The paragraphs before the first section.
            parts: Maps every section title to a function that yields the section and a description of the
                run. A part that maps to None is skipped, and `--write` keeps its existing section.
            footer: The sections that end the report.

        Raises:
            MeasureError: A limit was missed. All parts have run by then, and the report is complete.
        """
        existing = report_file.parse_sections(self.read_report()) if options.write else {}
        texts = {title: existing.get(title, "") for title in parts}
        all_verdicts: list[Verdict] = []
        for measure in filter(None, parts.values()):
            verdicts: Sequence[Verdict] = ()
            for section, about in measure(RunInfo()):
                if section.is_in_report:
                    texts[section.title] = section.text(about)
                else:
                    progress(section.text(about))
                verdicts = section.verdicts
                yield report_file.render(*header, sections={**texts, **(footer or {})})
            print_verdicts(verdicts)
            all_verdicts += verdicts
        require_reached(all_verdicts)

    def main(
        self,
        measure: Callable[[argparse.Namespace], Iterator[str]],
        arguments: Sequence[str] | None = None,
    ) -> int:
        """Run the benchmark, print the report, and return the exit code.

        `measure` yields the whole report after each new result, so an interruption loses nothing that was
        already measured. The exit code is 1 if something is missing or fails or if a limit is missed, 2 for
        invalid options, and 130 after an interruption.
        """
        options, text = self._parser.parse_args(arguments), ""
        # Debian installs administration tools in sbin directories, which a user's PATH often lacks.
        os.environ["PATH"] = os.pathsep.join(
            [os.environ.get("PATH", ""), "/usr/local/sbin", "/usr/sbin", "/sbin"]
        )
        # Handle SIGTERM like Ctrl-C, so that cleanup restores the computer's original state.
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        try:
            for text in measure(options):
                if options.write:
                    report_file.write(self.report_path, text)
        except DESCRIPTIVE_ERRORS as error:
            print(f"{self._parser.prog}: {error}", file=sys.stderr)
            return 1
        except KeyboardInterrupt, Interrupted:
            print("interrupted; earlier results are kept", file=sys.stderr)
            return 130
        finally:
            print(text, end="")
        return 0
