import pytest

from charts_py.contract.manifest import ObjectId
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rules.secret_store import secret_store_denied
from tests.fakes.store_objects import CASES, POLICY


def messages(*manifests):
    view = ClusterView([(ObjectId.of(each), each) for each in manifests])
    return [finding.message for finding in secret_store_denied.findings(view)]


@pytest.mark.parametrize("name", CASES)
def test_rule_reports_exactly_what_the_policy_denies(name):
    manifest, denial = CASES[name]
    assert [denial in message for message in messages(*POLICY, manifest)] == ([True] if denial else [])


def test_cluster_without_the_policy_denies_nothing():
    assert messages(CASES["AWS without auth"].manifest) == []
