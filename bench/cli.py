"""How a benchmark is called, and how it ends."""

from __future__ import annotations

import argparse
import os
import signal
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

from bench import report_file
from bench.measure import DESCRIPTIVE_ERRORS
from bench.system_info import RunInfo
from bench.verdict import Section
from tests.harness.processes import Interrupted


def positive_int(text: str) -> int:
    """The number, 1 or more; `argparse.ArgumentTypeError` says what is allowed."""
    if not text.isdigit() or not int(text):
        raise argparse.ArgumentTypeError(f"{text!r}: at least 1")
    return int(text)


class Benchmark:
    """The command `python -m PACKAGE`, and the page `results.md` beside its module `file`."""

    def __init__(self, file: str, description: str | None, *, runs: int = 0) -> None:
        """`about` is its docstring, `runs` how often it measures each way unless told otherwise."""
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
        """An option that chooses of what is measured otherwise. None where it isn't given."""
        self.add_option(flag, action="append", help=f"only {description}; repeatable", **kwargs)

    def read_report(self) -> str:
        """The page as it is; empty where there is none."""
        return self.report_path.read_text() if self.report_path.exists() else ""

    def run_parts(
        self,
        options: argparse.Namespace,
        *header: str,
        parts: Mapping[str, Callable[[RunInfo], Iterator[tuple[Section, str]]] | None],
        footer: Mapping[str, str] | None = None,
    ) -> Iterator[str]:
        """The page, anew whenever a part has more of its section, which comes with when, where and how it was
        measured. `parts` are those to measure, by the titles of all; None: another one, which stays as it is
        where the page is written. `last`: what ends the page."""
        existing = report_file.parse_sections(self.read_report()) if options.write else {}
        texts = {title: existing.get(title, "") for title in parts}
        for measure in filter(None, parts.values()):
            for section, about in measure(RunInfo()):
                texts[section.title] = section.text(about)
                yield report_file.render(*header, sections={**texts, **(footer or {})})

    def main(
        self,
        measure: Callable[[argparse.Namespace], Iterator[str]],
        arguments: Sequence[str] | None = None,
    ) -> int:
        """`measure` gives the whole page whenever there is more of it: what comes after may be interrupted.
        Exit 1 where something is missing or fails, 2 for wrong options, 130 when interrupted."""
        options, text = self._parser.parse_args(arguments), ""
        # Debian keeps programs for administrators apart; a user's path often lacks them.
        os.environ["PATH"] = os.pathsep.join(
            [os.environ.get("PATH", ""), "/usr/local/sbin", "/usr/sbin", "/sbin"]
        )
        # Whoever ends a benchmark wants the machine back as it was.
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        try:
            for text in measure(options):
                if options.write:
                    report_file.write(self.report_path, text)
        except DESCRIPTIVE_ERRORS as error:
            print(f"{self._parser.prog}: {error}", file=sys.stderr)
            return 1
        except (KeyboardInterrupt, Interrupted):
            print("interrupted; earlier results are kept", file=sys.stderr)
            return 130
        finally:
            print(text, end="")
        return 0
