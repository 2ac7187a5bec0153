from typing import Any

from charts_py.contract.manifest import Manifest
from charts_py.resources.argocd.rollout import from_jsonnet, to_jsonnet


def application(region: str, **spec: Any) -> Manifest:
    return {
        "kind": "Application",
        "metadata": {"name": f"production-{region}", "labels": {"app": "novacron", "region": region}},
        "spec": {
            "source": {"path": region},
            "destination": {"name": region, "namespace": "novacron"},
            **spec,
        },
    }


def test_applications_round_trip_through_jsonnet() -> None:
    originals = [application("us", retry=[1]), application("eu", retry=[1, 2]), application("ap", retry=[1])]
    assert from_jsonnet(to_jsonnet(originals)) == originals


def test_fields_shared_by_all_regions_are_written_once() -> None:
    text = to_jsonnet([application("us"), application("eu")])
    assert text.count('"namespace": "novacron"') == text.count('"app": "novacron"') == 1


def test_special_characters_are_escaped_in_jsonnet() -> None:
    awkward = 'https://git.example/a%20b/$c.git"\n'
    us, _ = from_jsonnet(to_jsonnet([application("us", repo=awkward), application("eu")]))
    assert us["spec"]["repo"] == awkward
