from itertools import chain

import pytest

from charts_py.contract.accessors import text
from charts_py.contract.manifest import ObjectId
from charts_py.contract.settings.add_ons import AddOns, AddOnSettings
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.contract.settings.platform import Backup, Dns
from charts_py.resources.argocd.argocd import files
from tests.lab import lab


@pytest.mark.parametrize("mode", ["hub", "per-cluster"])
@pytest.mark.parametrize(
    ("recovering", "lost", "expected"),
    [(True, ("us",), "novacron.io/never-set=true"), (True, (), "public"), (False, ("us",), "public")],
)
def test_only_a_replacement_cluster_withdraws_the_names_of_its_teams(mode, recovering, lost, expected):
    own_filter = AddOnSettings(values={"external-dns": {"annotationFilter": "public"}})
    region = lab(
        name="us",
        dns=Dns(provider="route53"),
        backup=Backup(recovering=recovering),
        add_ons=AddOns(external_dns=own_filter),
    )
    argocd = ArgoCd(mode=mode, repo_url="https://git.example/fleet.git", lost_regions=lost)
    environment = Environment(name=region.environment, version="3.4.0", argocd=argocd, regions=(region,))
    namespace = ObjectId(group="", kind="Namespace", namespace="", name="novacron")
    generated = chain.from_iterable(
        files([environment], {(environment.name, "us", "core"): [namespace]}).values()
    )

    (application,) = [each for each in generated if text(each, "spec", "source", "chart") == "external-dns"]
    assert application["spec"]["source"]["helm"]["valuesObject"]["annotationFilter"] == expected
