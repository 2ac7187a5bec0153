import itertools

from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.synth.run_warnings import RunWarnings


def test_summary_has_at_most_three_lines_and_says_if_it_omits_a_warning():
    for changes, fleet, images in itertools.product(range(4), repeat=3):
        warnings = RunWarnings(
            changes=["data"] * changes, fleet=["trust"] * fleet, images=["pin\n  it"] * images
        )
        text = "\n".join(warnings.summary({}))

        assert len(text.splitlines()) <= 3
        assert ("--all-warnings" in text) == (changes + fleet + images > 3)
        assert ("novacron diff" in text) == (text.count("data") < changes)
        assert text.startswith("data") == (changes > 0)


def findings(*names):
    services = [ObjectId(group="", kind="Service", namespace="shop", name=name) for name in names]
    return [Finding("port-missing", "add it", cluster="lab/east", object=service) for service in services]


def test_new_warning_stays_ahead_of_older_ones_whose_lines_have_moved():
    history = RunWarnings(fleet=[f"fleet/lab.yaml:3:1: {name}" for name in "abcd"]).history({})
    warnings = RunWarnings(fleet=[f"fleet/lab.yaml:4:1: {name}" for name in "abcde"])

    for previous in (history, warnings.history(history)):
        first, _, count = warnings.summary(previous)
        assert first == "fleet/lab.yaml:4:1: e"
        assert count.startswith("there are 3 more warnings. ")


def test_new_finding_is_named_and_omitted_findings_are_counted():
    warnings = RunWarnings(skipped_steps=["pin", "plugins"], findings=findings("a", "b", "c"))
    history = warnings.history({})
    warnings.findings += findings("d")

    _, new, count = warnings.summary(history)
    assert "Service shop/d" in new
    assert count.startswith("there are 4 more warnings. ")


def test_data_without_a_copy_is_named_before_the_other_findings():
    cluster = ObjectId(group="postgresql.cnpg.io", kind="Cluster", namespace="shop", name="data")
    missing = Finding("postgresql-standby-missing", "add a standby", cluster="lab/east", object=cluster)
    first, others = RunWarnings(findings=[*findings("a", "b"), missing]).summary({})
    assert "shop/data: add a standby" in first
    assert others.startswith("2 findings")


def test_summary_counts_the_new_warnings_that_do_not_fit():
    history = RunWarnings(fleet=["a"]).history({})
    assert "2 more warnings (1 new)" in RunWarnings(fleet=list("abcd")).summary(history)[-1]
