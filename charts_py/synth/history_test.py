"""The rules that all kinds share. `tests/synth/` tests each kind with real commits."""

import pytest

from charts_py.resources.argocd.deployed import Deployed
from charts_py.synth.generated_version import Version
from charts_py.synth.history import Entry, History, Source, unforgotten


def version(count):
    return Version(deployed=Deployed(), paths=(), read=lambda paths: [None] * len(paths), forgotten=count)


def entry(*, is_declared=False, is_outdated=False, region="lab/one"):
    source = Source(version=version(0), is_parent=True, is_outdated=is_outdated)
    return Entry(source=source, region=region, key="web", is_declared=is_declared)


def test_version_is_outdated_unless_it_has_the_highest_count_of_the_parents():
    history = History(parents=[version(2), version(1)], merge_bases=[version(3)], grandparent=version(2))
    assert [each.is_outdated for each in history.sources()] == [True, False, False, True]


def test_missing_count_is_zero_only_in_a_parent():
    history = History(parents=[version(None)], grandparent=version(None))
    assert [each.is_outdated for each in history.sources()] == [True, False]


def test_forgetting_reads_the_merge_base_but_not_the_grandparent():
    history = History(parents=[version(2)], merge_bases=[version(0)], grandparent=version(1), forgets=True)
    assert [each.version.forgotten for each in history.sources()] == [0, 2]


@pytest.mark.parametrize(
    ("entries", "forgets", "is_held", "remains"),
    [
        ([entry()], False, False, True),
        ([entry()], True, False, False),
        ([entry()], True, True, True),
        ([entry(is_outdated=True)], False, False, False),
        ([entry(is_outdated=True)], True, True, True),
        ([entry(is_declared=True), entry()], True, False, True),
    ],
)
def test_forgotten_record_remains_only_if_it_is_declared_or_held(entries, forgets, is_held, remains):
    assert unforgotten(entries, forgets=forgets, is_held=lambda _: is_held) == entries[-1:] * remains


def test_declaration_in_another_region_keeps_no_record():
    declared = entry(is_declared=True, region="lab/two")
    assert unforgotten([declared, entry()], forgets=True, is_held=lambda _: False) == [declared]
