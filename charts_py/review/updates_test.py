from dataclasses import replace

import pytest

from charts_py.contract.manifest import ObjectId, qualified_kind
from charts_py.review.change import changes
from charts_py.review.model import ObjectReview
from charts_py.review.updates import IMMUTABLE, ignored_update, refusal
from tests.e2e.update_cases import updates
from tests.fakes.reviewed_change import manifest, verdicts

UPDATES = {update.description: update for update in updates()}
CUSTOM_RESOURCES = {"NovaCronRegion.novacron.io", "Rollout.argoproj.io"}


def review_of(update):
    return ObjectReview(
        cluster="e/r",
        object=ObjectId.of(update.old),
        old=update.old,
        new=update.new,
        changes=changes(update.old, update.new),
        client_side_apply=update.client_side_apply,
    )


def test_predictions_match_the_outcomes_on_a_real_api_server():
    wrong = [
        name for name, update in UPDATES.items() if bool(refusal(review_of(update))) != update.is_refused
    ]
    assert wrong == []


@pytest.mark.parametrize("kind", sorted(IMMUTABLE.keys() - CUSTOM_RESOURCES))
def test_every_row_has_an_accepted_update_and_a_refused_one_for_each_field(kind):
    cases = [update for update in UPDATES.values() if qualified_kind(ObjectId.of(update.old)) == kind]
    refused = [review_of(update) for update in cases if update.is_refused]
    assert len(refused) < len(cases)
    assert [path for path in IMMUTABLE[kind] if not any(any(each.changed(path)) for each in refused)] == []


def test_refusal_names_the_remedy_and_the_consequence_for_the_application():
    detail = refusal(review_of(UPDATES["Deployment: spec.strategy.type: Recreate"]))
    assert "set spec.strategy.rollingUpdate explicitly in an earlier commit" in detail
    assert "can block all other changes of the Application" in detail


def test_suggested_command_quotes_the_name():
    review = review_of(UPDATES["RoleBinding: roleRef.name: edit"])
    review = replace(review, object=replace(review.object, name="ops team; echo oops"))
    assert "'ops team; echo oops' -n updates" in refusal(review)


def test_service_stays_headless_when_its_cluster_ip_is_removed():
    review = review_of(UPDATES["Service: spec.clusterIP: None => spec.clusterIP: null"])
    assert ignored_update(review).startswith("it stays headless")


@pytest.mark.parametrize(
    ("size", "is_refused"), [("2e10", False), ("10.0625Gi", False), ("${SIZE}", False), ("1e9", True)]
)
def test_claim_is_refused_only_if_its_size_is_known_to_shrink(size, is_refused):
    old, new = (
        [manifest("PersistentVolumeClaim", "data", {"spec": {"resources": {"requests": {"storage": each}}}})]
        for each in ("10Gi", size)
    )
    assert ["cannot shrink" in verdict.detail for verdict in verdicts(old, new)] == [is_refused]


@pytest.mark.parametrize(
    ("label", "is_exclusion"), [("velero.io/exclude-from-backup", True), ("tier", False)]
)
def test_refused_exclusion_of_a_claim_template_names_the_annotation_that_can_cause_it(label, is_exclusion):
    old, new = (
        [manifest("StatefulSet.apps", "db", {"spec": {"volumeClaimTemplates": [{"metadata": metadata}]}})]
        for metadata in ({"name": "data"}, {"name": "data", "labels": {label: "true"}})
    )
    assert ["backup-volumes-excludes" in verdict.detail for verdict in verdicts(old, new)] == [is_exclusion]
