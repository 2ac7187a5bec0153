import pytest

from charts_py.review.fleet.rollout_settings import weakened_rollout_risks


def fleet(regions="abcd", **argocd):
    return {"argocd": {"mode": "hub", **argocd}, "regions": [{"name": name} for name in regions]}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (fleet(soak="1h"), fleet(soak="59m"), "from 1h to 59m"),
        (fleet(soak="10m"), fleet(), "from 10m to no soak"),
        (fleet(lostRegions=["a"]), fleet(lostRegions=["a", "b"]), "lostRegions gains b,"),
        (fleet(soak="10m"), fleet(regionByRegion=False), "regionByRegion"),
        (fleet(), fleet(waveSizes=[1]), "waveSizes"),
        (fleet(waveSizes=[1, 1]), fleet(waveSizes=[1, 2]), "waveSizes"),
        (fleet(), fleet("dabc"), "order"),
        (fleet("a", after="staging"), fleet("a"), "after no longer names staging"),
        (fleet(after="staging"), fleet(after="dev"), "after no longer names staging"),
        (fleet(after="staging"), fleet(mode="per-cluster"), "after no longer names staging"),
        (fleet("a", approval=True), fleet("a", approval=False), "approval is turned off"),
        (fleet(approval=True), fleet(approval=True, layers={"core": {"approval": False}}), "for core:"),
        (fleet(layers={"app/shop": {"approval": True}}), fleet(), "for app/shop:"),
    ],
)
def test_edit_that_frees_waiting_releases_has_one_risk(old, new, expected):
    (risk,) = weakened_rollout_risks("lab", old, new)
    assert expected in risk.problem
    removes_gate = any(key in str(old) for key in ("after", "approval"))
    assert risk.rule == ("gate-removed" if removes_gate else "rollout-weakened")


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (fleet(soak="60m"), fleet(soak="1h")),
        (fleet(), fleet(soak="1m")),
        (fleet(lostRegions=["a"]), fleet()),
        (fleet(waveSizes=[1]), fleet(waveSizes=[1, 1])),
        (fleet(waveSizes=[1]), fleet("adcb", waveSizes=[1])),
        (fleet(), fleet("abcde", lostRegions=["e"])),
        (fleet("a", soak="10m"), fleet("a")),
        (fleet(mode="per-cluster", soak="10m"), fleet(mode="per-cluster")),
        (fleet(regionByRegion=False), fleet(regionByRegion=False, lostRegions=["a"])),
        (fleet(), fleet(soak="soon", waveSizes=[0, "x"], lostRegions=3)),
        ({}, fleet()),
        (fleet(after="staging", approval=True), {}),
        (fleet(), fleet(after="staging", approval=True)),
        (fleet(layers={"core": {"approval": True}}), fleet(approval=True)),
        (fleet(after=[1], layers={"core": 3}), fleet(approval="yes", layers=[])),
    ],
)
def test_other_edits_have_no_warning(old, new):
    assert not list(weakened_rollout_risks("lab", old, new))


@pytest.mark.parametrize("new", [fleet("a", soak="1m"), fleet("a", soak="10m", lostRegions=["a"])])
def test_single_region_can_free_the_releases_of_the_next_environment(new):
    assert len(list(weakened_rollout_risks("lab", fleet("a", soak="10m"), new, is_awaited=True))) == 1
