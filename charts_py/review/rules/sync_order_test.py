"""Weaker evidence of a deadlock. `tests/e2e/stuck_sync_cases.py` has the proven cases."""

from charts_py.contract import labels
from tests.fakes.reviewed_change import REGION, manifest, ratings, workload

LATER = {labels.SYNC_WAVE: "1"}
SETTINGS = manifest("ConfigMap", "settings", annotations=LATER)
WEB = workload("web", "volumes: [{name: a, configMap: {name: settings}}]")
CLAIM_AND_POD = [
    manifest("PersistentVolumeClaim", "data"),
    workload("web", "volumes: [{name: a, persistentVolumeClaim: {claimName: data}}]", annotations=LATER),
]


def test_later_object_is_a_danger_only_if_it_does_not_exist_yet():
    assert ratings([], [WEB, SETTINGS]) == {"danger sync-deadlock"}
    assert ratings([SETTINGS], [WEB, SETTINGS]) == {"warning sync-deadlock"}
    assert not ratings([WEB], [WEB, SETTINGS])


def test_object_that_moves_after_its_unchanged_consumer_is_a_warning():
    in_time = manifest("ConfigMap", "settings")
    early = manifest("ConfigMap", "settings", annotations={labels.SYNC_WAVE: "-1"})
    assert ratings([WEB, in_time], [WEB, SETTINGS]) == {"warning sync-deadlock"}
    assert not ratings([WEB, early], [WEB, in_time])
    assert not ratings([in_time], [SETTINGS])


def test_waves_do_not_order_different_applications():
    assert not ratings({}, {f"{REGION}/app": [WEB], f"{REGION}/core": [SETTINGS]})


def test_early_claim_of_an_unknown_class_is_a_warning():
    assert ratings([], CLAIM_AND_POD) == {"warning sync-deadlock"}


def test_custom_health_check_can_accept_a_pending_claim():
    data = {"resource.customizations.health.PersistentVolumeClaim": "return {status = 'Healthy'}"}
    settings = manifest("ConfigMap", "argocd-cm", {"data": data}, "argocd")
    assert not ratings([settings], [settings, *CLAIM_AND_POD])
