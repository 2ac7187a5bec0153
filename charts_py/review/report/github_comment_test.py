"""Tests of the comment as GitHub's Markdown parser renders it, and of behavior common to all formats."""

import json
import random
import re
from dataclasses import replace
from html.parser import HTMLParser

import pytest
import yaml

from charts_py.contract.finding import Cause, Finding
from charts_py.contract.risks import RiskRule
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.review.fleet.files import review_files
from charts_py.review.model import Report
from charts_py.review.report.console import console_lines
from charts_py.review.report.formats import summary, to_html, to_json
from charts_py.review.report.github_comment import HEADING, MAX_COMMENT, MAX_JOB_SUMMARY, markdown
from charts_py.review.report.markup import cell, code, prose
from tests.fakes.manifest_changes import lookup
from tests.review.picture import rendered

URL = "https://github.example/runs/1"


def manifest(name="web", kind="Deployment", **pod):
    version = "apps/v1" if kind == "Deployment" else "v1"
    body = {"spec": {"template": {"spec": pod}}} if kind == "Deployment" else pod
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": "shop"}, **body}


def make_report(*pairs):
    """Build a report. Each pair is the old object, the new object, and optionally a region."""
    files = [
        ChangedFile(
            path=f"generated/lab/{region[0] if region else 'a'}/core/own/{number}.yaml",
            old=old and yaml.dump(old, Dumper=yaml.CSafeDumper).encode(),
            new=new and yaml.dump(new, Dumper=yaml.CSafeDumper).encode(),
        )
        for number, (old, new, *region) in enumerate(pairs)
    ]
    return Report(verdicts=review_files(files, lookup))


def terminal_text(report):
    return "\n".join(text for _, text in console_lines(report))


class RenderedMarkdown(HTMLParser):
    """The tags of rendered Markdown, all of its text, and the text that GitHub would scan for mentions."""

    def __init__(self, text):
        super().__init__()
        self.tags, self.text, self.outside_code, self._depth = set(), "", "", 0
        self.feed(rendered(text))

    def handle_starttag(self, tag, attrs):
        self.tags.add(tag)
        self._depth += tag == "code"

    def handle_endtag(self, tag):
        self._depth -= tag == "code"

    def handle_data(self, data):
        self.text += data
        self.outside_code += "" if self._depth else data


def test_empty_report_is_one_line():
    assert terminal_text(Report()) == "nothing changes in the clusters"
    assert markdown(Report()) == f"{HEADING}\n\n**Nothing changes in the clusters.**"


def test_dangers_table_and_images_come_before_the_diffs_and_each_risk_appears_once():
    old = manifest(containers=[{"name": "web", "image": "web:1.0"}])
    new = manifest(containers=[{"name": "web", "image": "web:1.1"}], hostPID=True)
    report = make_report((old, new, "a"), (old, new, "b"))
    text = markdown(report)
    parts = (
        "`pod-nearer-to-node`",
        "| `lab/a`, `lab/b` (each) | 1 |",
        "| `web` | `1.0` | `1.1` |",
        "```diff",
    )
    assert [text.count(part) for part in parts] == [1] * 4
    assert sorted(parts, key=text.index) == list(parts)
    assert summary(report) == "2 objects: 2 rolling restart; 2 dangerous"


def test_long_values_are_not_truncated():
    old, new = (manifest(kind="ConfigMap", data={"text": "x" * 5000 + end}) for end in "ab")
    assert f"-  text: {'x' * 5000}a\n+  text: {'x' * 5000}b\n" in markdown(make_report((old, new)))


def test_created_and_deleted_objects_show_their_content_collapsed():
    one, other = (manifest(name, "ConfigMap", data={"key": name}) for name in ("one", "other"))
    text = markdown(make_report((None, one), (other, None)))
    assert "+  key: one\n" in text
    assert "-  key: other\n" in text
    assert (text.count("<details>"), text.count("<details open>")) == (2, 0)


def test_change_that_differs_only_by_the_region_name_is_shown_once():
    def pair(region, value):
        old, new = (
            manifest(kind="ConfigMap", data={"own": f"{region}!", "url": url}) for url in ("none", value)
        )
        return old, new, region

    same = [pair(f"region-{number}", f"api.region-{number}.example") for number in range(40)]
    assert markdown(make_report(*same)).count("```diff") == 1
    assert "Each other region has its own name here" in markdown(make_report(*same))
    assert markdown(make_report(*same, pair("region-40", "api.region-1.example"))).count("```diff") == 2


def test_same_patch_of_several_objects_is_shown_once_with_all_names():
    pairs = [[manifest(f"n-{n}", "ConfigMap", data={"team": team}) for team in "ab"] for n in range(9)]
    for text in (markdown(make_report(*pairs)), terminal_text(make_report(*pairs))):
        assert text.count("+  team: b") == 1
        assert all(f"ConfigMap shop/n-{n}" in text for n in range(9))


def test_diffs_that_do_not_fit_are_counted_and_risks_are_kept():
    large = [(None, manifest(f"n-{n}", "ConfigMap", data={"text": f"{n}é" * 400})) for n in range(150)]
    report = make_report(*large, (None, manifest("last", hostPID=True)))
    text = markdown(report, url=URL)
    assert MAX_COMMENT * 0.9 < len(text.encode()) < MAX_COMMENT
    assert "`pod-nearer-to-node`" in text
    assert "+      hostPID: true" in text
    omitted = re.search(
        rf"The diffs of (\d+) objects do not fit .* See the \[full report\]\({URL}\)\.$", text
    )
    assert int(omitted[1]) + text.count("```diff") == 151
    full_text = markdown(report, full=True)
    assert full_text.count("```diff") == 151
    assert len(full_text.encode()) < MAX_JOB_SUMMARY


def test_every_rule_is_listed_even_if_the_risks_alone_exceed_the_limit():
    (verdict,) = make_report((None, manifest())).verdicts
    many = [
        replace(verdict, clusters=(f"lab/r-{n}",), risks=(Finding(rule, f"{n} {'long ' * 30}", f"fix {n}"),))
        for rule in RiskRule
        for n in range(12)
    ]
    text = markdown(Report(verdicts=many))
    assert len(text.encode()) < MAX_COMMENT
    counts = {rule: re.search(rf"`{rule}`: (\d+) objects", text) for rule in RiskRule}
    assert all((int(match[1]) if match else text.count(f"`{rule}`")) == 12 for rule, match in counts.items())
    assert any(counts.values())


HOSTILE = "```[data]</details><img src=x>|@team #12 **b** &amp; :+1: https://a.example www.b.example \\|"


def test_hostile_names_and_values_are_not_rendered_as_markup():
    volumes = [{"name": "v", "hostPath": {"path": HOSTILE}}]
    new = manifest(
        HOSTILE,
        containers=[{"name": "web", "image": HOSTILE.replace(":", "").replace("@", "")}],
        volumes=volumes,
        text="a\n```\n<b>",
    )
    report = make_report((None, new))
    shown = RenderedMarkdown(
        markdown(
            replace(
                report, verdicts=[replace(report.verdicts[0], causes=(Cause(file=HOSTILE, line=1), HOSTILE))]
            )
        )
    )
    assert not shown.tags & {"a", "img", "em"}
    assert not re.search(r"[@#|&]|:\+1:|example", shown.outside_code)
    # In the title, the cause, the object of both risks, the text of one, and twice in the diff.
    assert shown.text.count(HOSTILE) == 8
    assert to_html(report).count("<script") == 2


def test_random_text_survives_the_markdown_parser():
    rng = random.Random(1)
    pieces = [*"`\\|*_[]()<>&#@!~:.- a1", "``", "&amp;", "www.a.b", "http://a.b", "a@b.c", "<b>"]
    for _ in range(400):
        text = f"x{''.join(rng.choices(pieces, k=8))}x"
        for markup in (f"- {prose(text)}", code(text), f"| {cell(code(text))} |\n|---|"):
            shown = RenderedMarkdown(markup)
            assert shown.text.strip() == text, markup
            assert not shown.tags & {"a", "b", "em", "strong", "del"}, markup


def secrets(value):
    values = {
        "grafana": {"adminPassword": value},
        "credentials": {"secretContents": {"cloud": f"[default]\nkey={value}\n"}},
        "extraObjects": [{"kind": "Secret", "data": {"a": value}}],
        "url": f"https://bot:{value}@git.example/fleet.git",
    }
    return [
        manifest(kind="Secret", data={"a": value}),
        manifest(kind="Secret", stringData={"a": f"line\n{value}"}),
        *(manifest(kind="ConfigMap", spec={key: entry}) for key, entry in values.items()),
        manifest(containers=[{"name": "web", "env": [{"name": "DB_PASSWORD", "value": value}]}]),
        manifest(containers=[{"name": "web", "args": [f"--api-token={value}", "--password", value]}]),
        *(
            manifest(kind="ConfigMap", data={"file": text})
            for text in (
                f"user: a\npassword: two {value}\n",
                f'{{"clientSecret": "{value}"}}',
                f"token: |\n  a\n  {value}\nnext: 1\n",
                f"-----BEGIN PRIVATE KEY-----\n{value}\n-----END PRIVATE KEY-----\n",
                f"use ghp_{value * 4} here",
            )
        ),
    ]


@pytest.mark.parametrize(
    ("old", "new"), list(zip(secrets("0ldS3cretValue"), secrets("n3wS3cretValue"), strict=True))
)
def test_secret_values_are_never_printed_but_their_change_is(old, new):
    for report in (make_report((old, new)), make_report((None, new)), make_report((old, None))):
        for text in (markdown(report), terminal_text(report), json.dumps(to_json(report)), to_html(report)):
            assert "S3cretValue" not in text
            assert "(hidden value " in text


def test_references_to_secrets_stay_visible():
    env = [{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}}]
    new = manifest(
        containers=[{"name": "web", "env": env, "args": ["--password=$(PASSWORD)"]}], existingSecret="db"
    )
    assert "hidden" not in markdown(make_report((None, new)))
