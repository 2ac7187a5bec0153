"""The warning about a region that a rollout syncs under two names."""

import pytest

from charts_py.resources.argocd.deployed import HUB, Deployed, DeployedApplication
from charts_py.resources.argocd.projects import Destination
from charts_py.review.fleet.renamed_regions import overlap_warning


def deployed(*, in_rollout=True, **environments):
    """Each region is in the cluster that its first letter names, so `a2` is a new name for `a`."""
    applications = {}
    for environment, regions in environments.items():
        for wave, region in enumerate(regions.split()):
            applications[f"generated/{environment}/{region}/core"] = DeployedApplication(
                name=region,
                instance=HUB,
                project="core",
                destination=Destination.of({"name": f"{environment}-{region[0]}"}),
                namespace="novacron",
                rollout_wave=wave if in_rollout else None,
            )
    return Deployed(applications=applications)


@pytest.mark.parametrize(
    ("after", "region"),
    [("a2 b2 c", "a"), ("a2 b2 c2", "a"), ("a2 b", "a"), ("c2 a b", "c")],
)
def test_old_application_that_outlives_the_wave_of_its_successor_is_reported(after, region):
    warning = overlap_warning(deployed(lab="a b c"), deployed(lab=after))
    assert warning.startswith(f"Argo CD would sync lab/{region} under both")


@pytest.mark.parametrize(
    "after", ["a b c", "a2 b c", "a b c2", "d a2 b c", "b c a2", "b2 c", "c", "", "d e c"]
)
def test_old_application_that_is_pruned_in_time_is_not_reported(after):
    assert overlap_warning(deployed(lab="a b c"), deployed(lab=after)) == ""


def test_renames_in_different_environments_do_not_interfere():
    assert overlap_warning(deployed(lab="a b", test="a b"), deployed(lab="a2 b", test="a b2")) == ""


def test_regions_without_a_rollout_are_not_reported():
    assert (
        overlap_warning(deployed(in_rollout=False, lab="a b"), deployed(in_rollout=False, lab="a2 b2")) == ""
    )
