"""Copy the headline figures to the performance page and the README."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from bench import report_file

Row = tuple[str, str, str]
"""The label that identifies a row, NovaCron's result, and the comparison."""


@dataclass(frozen=True, kw_only=True)
class Headlines:
    page: Sequence[Row] = ()
    readme: Sequence[Row] = ()

    def write(self, checkout: Path) -> None:
        tables = (
            (checkout / "docs/reference/performance.md", "## Manifest generation", self.page),
            (checkout / "README.md", "## Benchmarks", self.readme),
        )
        for file, heading, rows in tables:
            report_file.write(file, with_rows(file.read_text(), heading, rows))


def with_rows(text: str, heading: str, rows: Sequence[Row]) -> str:
    """Replace the rows with the same labels in the first table below `heading`, and insert the others.

    A new row follows the row before it in `rows`, or else ends the table.
    """
    lines = text.split("\n")
    start = next(
        number for number in range(lines.index(heading), len(lines)) if lines[number].startswith("|")
    )
    end = next(number for number in range(start, len(lines)) if not lines[number].startswith("|"))
    table = lines[start:end]

    position = len(table) - 1
    for row in rows:
        line = "|" + "".join(f" {cell} |" if cell else " |" for cell in row)
        labels = [existing.split("|")[1].strip() for existing in table]
        if row[0] in labels:
            position = labels.index(row[0])
            table[position] = line
        else:
            position += 1
            table.insert(position, line)
    return "\n".join([*lines[:start], *table, *lines[end:]])
