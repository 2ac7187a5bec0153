"""Compare the handling of `--exclude` and `--include` patterns with the real rsync."""

import os
import random
import subprocess

import pytest

from dwcp_runtime.transport.send.filters import Filters, parse_rules, patterns_in_file

NAMES = ["a", "ab", "b", "a.c", "b.c", "[x]", "a b", "x-y", "é"]
DIRECTORIES = ["", "a/", "ab/", "a/ab/", "ab/a/", "a/ab/b.c/"]
PIECES = [*NAMES, *"///**?[]", "**", "***", "[ab]", "[!a]", "[a-c]", "[[:alpha:]]", "\\*", "\\a"]


@pytest.fixture(scope="module")
def tree(tmp_path_factory):
    top = tmp_path_factory.mktemp("tree")
    for directory in DIRECTORIES:
        (top / directory).mkdir(parents=True, exist_ok=True)
    for directory in DIRECTORIES:
        for name in NAMES:
            if not (top / directory / name).exists():
                (top / directory / name).touch()
    return top


def included_names(top, filters, prefix=""):
    """Return the names that would be sent. Directory names end with a slash."""
    included = set()
    for entry in os.scandir(top / prefix):
        name = f"{prefix}{entry.name}"
        if not filters.excludes(name, is_directory=entry.is_dir()):
            included.add(name + "/" * entry.is_dir())
            if entry.is_dir():
                included |= included_names(top, filters, f"{name}/")
    return included


def included_by_rsync(top, lines, empty):
    options = [f"--{'include' if includes else 'exclude'}={text}" for text, includes in lines]
    command = ["rsync", "-rn", "--out-format=%n", *options, f"{top}/", f"{empty}/"]
    result = subprocess.run(command, capture_output=True, check=True, env={**os.environ, "LC_ALL": "C.UTF-8"})
    return {line for line in result.stdout.decode().splitlines() if line != "./"}


@pytest.mark.slow
@pytest.mark.needs("rsync")
def test_random_patterns_exclude_the_same_files_as_rsync(tree, tmp_path):
    rng = random.Random(31)
    for _ in range(60):
        lines = [
            ("".join(rng.choices(PIECES, k=rng.randint(1, 5))), rng.random() < 0.4)
            for _ in range(rng.randint(1, 4))
        ]
        assert included_names(tree, Filters(parse_rules(lines))) == included_by_rsync(
            tree, lines, tmp_path
        ), lines


@pytest.mark.needs("rsync")
@pytest.mark.parametrize(
    "lines",
    [
        [("/a", False)],
        [("a/", False)],
        [("a/ab", False)],
        [("a/**", False)],
        [("a/***", True), ("*", False)],
        [("*/", True), ("*.c", True), ("*", False)],
        [("**/b", False)],
        [("- a", True), ("+ b", False), ("b", False)],
        [("*", False), ("!", False), ("ab", False)],
    ],
)
def test_man_page_examples_exclude_the_same_files_as_rsync(tree, tmp_path, lines):
    assert included_names(tree, Filters(parse_rules(lines))) == included_by_rsync(tree, lines, tmp_path)


def test_pattern_file_may_have_bom_crlf_and_comments():
    assert patterns_in_file("# all logs\r\n*.log\r\n\r\n; and\r\n+ keep.me") == ["*.log", "+ keep.me"]
