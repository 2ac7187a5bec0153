"""How a benchmark is called, and how it ends."""

from __future__ import annotations

import argparse
import os
import signal
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

from bench import report_file
from bench.measure import TOLD
from bench.system_info import Start
from bench.verdict import Section
from tests.harness.processes import Interrupted


def count(text: str) -> int:
    """The number, 1 or more; `argparse.ArgumentTypeError` says what is allowed."""
    if not text.isdigit() or not int(text):
        raise argparse.ArgumentTypeError(f"{text!r}: at least 1")
    return int(text)


class Benchmark:
    """The command `python -m PACKAGE`, and the page `results.md` beside its module `file`."""

    def __init__(self, file: str, about: str | None, *, runs: int = 0) -> None:
        """`about` is its docstring, `runs` how often it measures each way unless told otherwise."""
        self.page = Path(file).with_name("results.md")
        self._parser = argparse.ArgumentParser(
            prog=f"python -m bench.{self.page.parent.name}", description=about
        )
        self.option("--write", action="store_true", help=f"also write {self.page.name}")
        if runs:
            self.option(
                "--runs", type=count, default=runs, metavar="N", help=f"of ours at least (default: {runs})"
            )

    def option(self, flag: str, **how: object) -> None:
        self._parser.add_argument(flag, **how)  # type: ignore[arg-type]  # as argparse takes them

    def only(self, flag: str, what: str, **how: object) -> None:
        """An option that chooses of what is measured otherwise. None where it isn't given."""
        self.option(flag, action="append", help=f"only {what}; may be given again", **how)

    def before(self) -> str:
        """The page as it is; empty where there is none."""
        return self.page.read_text() if self.page.exists() else ""

    def parts(
        self,
        options: argparse.Namespace,
        *head: str,
        parts: Mapping[str, Callable[[Start], Iterator[tuple[Section, str]]] | None],
        last: Mapping[str, str] | None = None,
    ) -> Iterator[str]:
        """The page, anew whenever a part has more of its section, which comes with when, where and how it was
        measured. `parts` are those to measure, by the titles of all; None: another one, which stays as it is
        where the page is written. `last`: what ends the page."""
        before = report_file.sections(self.before()) if options.write else {}
        texts = {title: before.get(title, "") for title in parts}
        for measure in filter(None, parts.values()):
            for section, about in measure(Start()):
                texts[section.title] = section.text(about)
                yield report_file.text(*head, sections={**texts, **(last or {})})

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
                    report_file.write(self.page, text)
        except TOLD as error:
            print(f"{self._parser.prog}: {error}", file=sys.stderr)
            return 1
        except (KeyboardInterrupt, Interrupted):
            print("interrupted; what was measured before stays", file=sys.stderr)
            return 130
        finally:
            print(text, end="")
        return 0
