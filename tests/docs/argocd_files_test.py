"""The manual installs a fleet with `novacron connect`. Only one section shows kubectl instead."""

import re

import pytest

from tests.repository import ROOT

APPLY = re.compile(r"kubectl [^\n`]*\b(apply|create|replace) ([^\n`]* )?(-R?f|--filename)[ =](\./)?argocd\b")


def applies_files(text):
    return bool(APPLY.search(text.replace("\\\n", " ")))


def test_only_one_section_applies_argocd_files_with_kubectl():
    sections = []
    for page in (ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))):
        for section in re.split(r"^(?=##+ )", page.read_text(), flags=re.M):
            if applies_files(section):
                sections.append((page.relative_to(ROOT).as_posix(), section.partition("\n")[0]))
    assert sections == [("docs/reference/argocd-files.md", "## Apply the files with kubectl")]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("kubectl --context hub apply -f argocd\n", True),
        ("Run `kubectl apply --filename=./argocd/install/`.", True),
        ("kubectl apply --server-side \\\n  -f argocd/novacron-core.yaml\n", True),
        ("kubectl apply -f install.yaml -n argocd\n", False),
    ],
)
def test_command_that_applies_argocd_files_is_recognized(text, expected):
    assert applies_files(text) is expected
