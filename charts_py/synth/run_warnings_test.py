import itertools

from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.manifest import ObjectId
from charts_py.synth.run_warnings import RunWarnings


def texts(*problems, line=0):
    return [synth_warning(each, file="fleet/lab.yaml" if line else "", line=line) for each in problems]


def test_summary_has_at_most_three_lines_and_says_if_it_omits_a_warning():
    for changes, fleet, images in itertools.product(range(4), repeat=3):
        warnings = RunWarnings(
            changes=texts("data") * changes, fleet=texts("trust") * fleet, images=texts("pin\n  it") * images
        )
        text = "\n".join(warnings.summary())

        assert len(text.splitlines()) <= 3
        assert ("--all-warnings" in text) == (changes + fleet + images > 3)
        assert ("novacron diff" in text) == (text.count("data") < changes)
        assert text.startswith("data") == (changes > 0)


def findings(*names):
    services = [ObjectId(group="", kind="Service", namespace="shop", name=name) for name in names]
    return [Finding("port-missing", "add it", cluster="lab/east", object=service) for service in services]


def test_only_the_new_warning_is_shown_although_the_lines_of_the_others_have_moved():
    known = RunWarnings(fleet=texts(*"abcd", line=3)).digests()
    first, count = RunWarnings(fleet=texts(*"abcde", line=4), known=known).summary()
    assert first == "fleet/lab.yaml:4: e"
    assert count.startswith("there are 4 more warnings. ")


def test_unchanged_warnings_take_one_line():
    several = RunWarnings(fleet=texts("a"), findings=findings("b", "c"))
    single = RunWarnings(images=texts("pin\n  it"))
    several.known, single.known = several.digests(), single.digests()

    assert several.summary() == ["3 warnings are unchanged. To list them, run: novacron synth --all-warnings"]
    assert single.summary() == ["pin it"]


def test_new_finding_is_named_and_omitted_findings_are_counted():
    warnings = RunWarnings(skipped_steps=texts("pin", "plugins"), findings=findings("a", "b", "c"))
    warnings.known = warnings.digests()
    warnings.findings += findings("d")

    _, new, count = warnings.summary()
    assert "Service shop/d" in new
    assert count.startswith("there are 4 more warnings. ")


def test_data_without_a_copy_is_named_before_the_other_findings():
    cluster = ObjectId(group="postgresql.cnpg.io", kind="Cluster", namespace="shop", name="data")
    missing = Finding("postgresql-standby-missing", "add a standby", cluster="lab/east", object=cluster)
    first, others = RunWarnings(findings=[*findings("a", "b"), missing]).summary()
    assert "shop/data: add a standby" in first
    assert others.startswith("2 findings")


def test_summary_counts_the_new_warnings_that_do_not_fit():
    known = RunWarnings(fleet=texts("a")).digests()
    assert "2 more warnings (1 new)" in RunWarnings(fleet=texts(*"abcd"), known=known).summary()[-1]


def test_only_the_full_list_says_how_to_silence_a_finding():
    warnings = RunWarnings(findings=findings("a"))
    line, advice = warnings.all()
    assert "to silence" in advice
    assert warnings.summary() == [line] == [entry.text for entry in warnings.entries()]
