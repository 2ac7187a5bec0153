import pytest

from charts_py.ci.annotations import annotation_commands
from charts_py.ci.synth_warnings import SynthWarnings, compare, from_output, to_markdown, to_output
from charts_py.contract.finding import synth_warning
from charts_py.synth.run_warnings import RunWarnings
from charts_py.synth.warning_entries import WarningEntry


def test_warning_whose_line_has_moved_is_not_new():
    def entries(**lines):
        warnings = [synth_warning(text, file="fleet/a.yaml", line=line) for text, line in lines.items()]
        return RunWarnings(fleet=warnings).entries()

    (new,), warnings = compare(entries(old=9, new=8), entries(old=8))
    assert (new.file, new.line) == ("fleet/a.yaml", 8)
    assert warnings == SynthWarnings(new=["fleet/a.yaml:8: new"], existing=["fleet/a.yaml:9: old"])


def test_markup_in_a_warning_stays_text():
    output = to_output(SynthWarnings(new=["ask @team\n\n# <b> [a](b) ` \udcff"]))
    assert "\n" not in output
    assert to_markdown(from_output(output), 4096).splitlines()[2:] == [
        "- ask `@team` `#` `<b>` `[a](b)` `` ` `` `\\xff`"
    ]


def test_warnings_that_do_not_fit_are_counted():
    output = to_output(SynthWarnings(new=["long " * 50_000], existing=["größe " * 20] * 5000))
    text = to_markdown(from_output(output), 4096)

    assert len(output) < 128 * 1024
    assert len(text.encode()) <= 4096
    assert "- long long" in text
    assert f"{5000 - text.count('- `größe`'):,} more warnings did not fit" in text


@pytest.mark.parametrize("output", ["text", "[]", '{"new": [1]}', '{"omitted": "<b>"}', "\udcff"])
def test_invalid_output_is_reported_without_its_text(output):
    assert "The warnings are unreadable" in to_markdown(from_output(output), 4096)


def test_annotations_are_escaped_and_the_tenth_counts_the_rest(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a,b.yaml").touch()
    warnings = [WarningEntry("a,b.yaml:7:3: 5%\nmore", "", "a,b.yaml", 7)]
    warnings += [WarningEntry("other.yaml:5: unused", "", "a,b.yaml")] * 11

    first, second, *others = annotation_commands(warnings, "infra")
    assert first == "::warning file=infra/a%2Cb.yaml,line=7,title=novacron synth::a,b.yaml:7:3: 5%25%0Amore"
    assert second.startswith("::warning file=infra/a%2Cb.yaml,line=1,")
    assert len(others) == 8
    assert "3 more new warnings" in others[-1]
