"""Format Markdown tables, aligned so that they are also readable as plain text."""

from __future__ import annotations

from collections.abc import Sequence
from statistics import median


def markdown(columns: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """Return a table with one line per row. Pipe characters in cells are escaped."""
    lines = [[cell.replace("|", "\\|") for cell in line] for line in (columns, *rows)]
    widths = [max(len(line[column]) for line in lines) for column in range(len(columns))]
    texts = [
        "| " + " | ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)) + " |"
        for line in lines
    ]
    return "\n".join([texts[0], "|" + "|".join("-" * (width + 2) for width in widths) + "|", *texts[1:]])


def spread(values: Sequence[float], digits: int = 2, unit: str = " s") -> str:
    """Format the median of `values`, followed by their range if there are several."""
    middle, lowest, highest = (f"{value:.{digits}f}" for value in (median(values), min(values), max(values)))
    return f"{middle}{unit}" + (f" ({lowest}-{highest})" if len(values) > 1 else "")
