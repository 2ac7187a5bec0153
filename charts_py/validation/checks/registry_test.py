import copy
import re
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from charts_py.validation.checks.conftest import CLUSTER, EXTERNAL, Baseline, external
from charts_py.validation.checks.registry import (
    ARGOCD_RULES,
    RULE_DOCS,
    RULES,
    RULES_BY_ID,
    check_file_count,
    run,
)

API = "Deployment.apps novacron/novacron-api"
IMAGE = "spec.template.spec.containers[0].image"
JUNK = st.one_of(
    st.none(),
    st.booleans(),
    st.integers(),
    st.floats(),
    st.text(max_size=5),
    st.lists(st.none() | st.integers() | st.text(max_size=3), max_size=2),
    st.dictionaries(st.text(max_size=3), st.none() | st.integers() | st.text(max_size=3), max_size=2),
)


def test_baseline_has_no_findings(baseline):
    assert baseline.findings() == []


def test_findings_are_sorted_and_independent_of_object_order(baseline):
    baseline.put(API, IMAGE, "x:latest")
    baseline.put("Service novacron/novacron-api", "", None)
    findings = baseline.findings()
    assert findings == sorted(findings)
    assert {finding.cluster for finding in findings} == {CLUSTER}
    baseline.objects.reverse()
    assert baseline.findings() == findings


def test_every_rule_has_a_unique_id_and_a_one_line_description():
    ids = [rule.id for rule in (*RULES, *ARGOCD_RULES)]
    assert len(ids) == len(set(ids))
    for identity, doc in RULE_DOCS.items():
        assert re.fullmatch(r"[a-z][a-z0-9]*(-[a-z0-9]+)*", identity)
        assert re.fullmatch(r"[A-Z][^\n]*\.", doc), identity


def test_every_rule_of_another_step_is_named_by_a_test():
    """These rules have no function that could run on an example."""
    untested = RULES_BY_ID.keys() - {rule.id for rule in (*RULES, *ARGOCD_RULES)}
    root = Path(__file__).parents[3]
    for path in (*root.glob("charts_py/**/*_test.py"), *root.glob("tests/**/*_test.py")):
        source = path.read_text()
        untested = {rule for rule in untested if rule not in source}
    assert not untested


def all_paths(value: Any, path: tuple[str | int, ...] = ()) -> list[tuple[str | int, ...]]:
    paths = [path] if path else []
    items = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    for key, item in items:
        paths += all_paths(item, (*path, key))
    return paths


OBJECTS = Baseline().objects
PATHS = all_paths(OBJECTS)


@pytest.mark.slow
@settings(max_examples=150, deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(st.sampled_from(PATHS), JUNK)
def test_rules_neither_raise_on_malformed_fields_nor_modify_objects(place, junk):
    objects = copy.deepcopy(OBJECTS)
    parent = objects
    for step in place[:-1]:
        parent = parent[step]
    parent[place[-1]] = junk
    before = repr(objects)
    run(CLUSTER, objects, EXTERNAL)
    assert repr(objects) == before


@pytest.mark.parametrize(
    "item", [{}, {"kind": "Pod"}, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": 7}}]
)
def test_object_without_identity_is_reported(baseline, item):
    baseline.objects.append(item)
    ((object_id, _),) = baseline.locations("object-unidentified")
    assert object_id.endswith(f"object {len(baseline.objects) - 1}")


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("Secret novacron/spare", "nothing refers"),
        (
            "Namespace novacron",
            "the generated manifests also contain it. Remove the object from the manifests, or change the "
            "setting or `existing` entry",
        ),
    ],
)
def test_unreferenced_or_duplicated_external_is_reported(baseline, text, reason):
    baseline.external.append(external(text, "a team"))
    assert baseline.locations("external-unused") == [(text, "metadata.name")]
    assert f"provided by a team, but {reason}" in baseline.message("external-unused")


def test_every_baseline_external_is_required(baseline):
    for item in baseline.external:
        reduced = Baseline()
        reduced.external.remove(item)
        assert reduced.findings(), item


def test_existing_entry_may_be_unreferenced_but_not_also_generated(baseline):
    baseline.external.append(external("Secret novacron/spare", needed=False))
    assert baseline.locations("external-unused") == []
    baseline.add("{apiVersion: v1, kind: Secret, metadata: {name: spare, namespace: novacron}}")
    assert baseline.locations("external-unused") == [("Secret novacron/spare", "metadata.name")]


def test_missing_reference_suggests_existing_entry_in_another_namespace(baseline):
    baseline.external.append(external("Secret quay", needed=False))
    baseline.put(API, "spec.template.spec.imagePullSecrets", [{"name": "quay"}])
    message = baseline.message("secret-missing")
    assert "(available: Secret quay)" in message
    assert 'existing: {"Secret novacron/quay": OWNER}' in message


def test_existing_namespace_matches_any_label_selector(baseline):
    rule, policy = (
        "network-policy-peer-selects-nothing",
        "NetworkPolicy.networking.k8s.io novacron/novacron-api",
    )
    field = "spec.ingress[0].from[0].namespaceSelector"
    baseline.put(policy, "spec.ingress[0].from[0]", {"namespaceSelector": {"matchLabels": {"team": "tools"}}})
    assert baseline.locations(rule) == [(policy, field)]
    baseline.external.append(external("Namespace tools", needed=False))
    assert baseline.locations(rule) == []


def test_file_count_must_equal_object_count():
    assert check_file_count("test/one", 2, ["a.yaml", "b.yaml"]) == []
    for files in (["a.yaml"], ["a.yaml", "a.yaml"], ["a.yaml", "A.yaml"], ["a", "b", "c"]):
        (finding,) = check_file_count("test/one", 2, files)
        assert finding.rule == "object-count-mismatch"
        assert "2 objects produced" in finding.message


def test_affinity_namespace_that_is_not_a_string_is_skipped(baseline):
    term = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "absent"}}, "namespaces": [2024]}
    affinity = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    baseline.put(API, "spec.template.spec.affinity", affinity)
    assert "no pod in novacron matches app=absent" in baseline.message("affinity-selects-nothing")
