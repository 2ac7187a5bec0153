"""The benchmark numbers in the README and on the performance page match the stored results."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs/reference/performance.md"
FIGURE = re.compile(r"(\d[\d.,]*) (s|ms|MB|MiB|GB/s|Mbit/s|puts/s)\b")


def rows():
    """Yield the figures of each table row, and the results file that its section names."""
    for section in PAGE.read_text().split("\n## ")[1:]:
        if section.startswith("Availability"):
            continue  # The page is the only place for the figures of `make e2e-production`.
        (results,) = re.findall(r"Full results: `(.+?)`", section)
        for label, cells in re.findall(r"^\| (.+?) \| (.+)$(?!\n\|-)", section, re.MULTILINE):
            yield pytest.param(cells, results, id=label)


@pytest.mark.parametrize(("cells", "file"), list(rows()))
def test_benchmark_number_on_the_performance_page_is_in_its_results_file(cells: str, file: str):
    figures = FIGURE.findall(cells)
    assert figures
    results = (ROOT / file).read_text()
    missing = [number for number, _ in figures if not re.search(rf"(?<![\d.]){re.escape(number)}\b", results)]
    assert not missing, f"{file} has changed: update the row in docs/reference/performance.md"


def test_benchmark_numbers_in_the_readme_are_on_the_performance_page():
    page = PAGE.read_text()
    readme = (ROOT / "README.md").read_text()
    figures = {
        " ".join(figure)
        for figure in FIGURE.findall(readme.partition("## Benchmarks")[2].partition("\n## ")[0])
    }
    assert figures
    assert not [figure for figure in figures if figure not in page]
