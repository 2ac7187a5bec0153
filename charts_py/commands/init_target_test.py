from argparse import Namespace
from dataclasses import replace

import pytest

from charts_py.commands.init_target import detect_provider, notes
from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.add_ons import AddOns, AddOnSettings
from charts_py.contract.third_party import KUBERNETES_VERSIONS
from charts_py.fleet.read import read_fleet
from charts_py.resources.argocd.install import with_shared_settings
from charts_py.resources.prerequisites.cluster_traits import NODES_PATH, VERSION_PATH
from charts_py.resources.prerequisites.prerequisites import AccessDenied
from charts_py.resources.versions import DEFAULT_CHART_VERSIONS, unsupported_charts
from charts_py.starter.files import starter_files
from charts_py.starter.target import Target
from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository, git

URL = "https://git.example.com/team/fleet.git"


def cluster(version, *provider_ids):
    nodes = [{"spec": {"providerID": each}} for each in provider_ids]
    return {VERSION_PATH: {"gitVersion": version}, NODES_PATH: {"items": nodes}}


def init(directory, *options):
    novacron_output(Repository(root=directory), "init", *options)
    (environment,) = read_fleet(directory / "fleet")
    return environment


@pytest.mark.parametrize(
    ("responses", "provider"),
    [
        (cluster("v1.34.1-eks-3025e55"), "aws"),
        (cluster("v1.35.2-gke.1485000"), "gcp"),
        (cluster("v1.35.2", "azure:///subscriptions/a/virtualMachines/0", ""), "azure"),
        (cluster("v1.35.2", "aws:///eu-west-1a/i-0a"), "aws"),
        (cluster("v1.35.2+k3s1", "k3s://server"), "none"),
    ],
)
def test_provider_is_detected_from_the_version_or_the_nodes(responses, provider):
    assert detect_provider(responses) == provider


@pytest.mark.parametrize(
    ("architectures", "expected"), [(["arm64"], "arm64"), (["arm64", "amd64"], "amd64"), ([], None)]
)
def test_context_and_node_architecture_are_recorded(tmp_path, architectures, expected):
    nodes = [{"metadata": {"labels": {"kubernetes.io/arch": each}}} for each in architectures]
    context = "arn:aws:eks:eu-west-1:123456789012:cluster/one"
    target = Target(context=context, responses={NODES_PATH: {"items": nodes}})
    files = starter_files(environment="lab", region="one", version="3.7.0", requirement="", target=target)
    (tmp_path / "lab.yaml").write_text(files["fleet/lab.yaml"])

    (region,) = read_fleet(tmp_path)[0].regions
    assert (region.context, region.images.architecture) == (context, expected)

    is_mixed = len(architectures) > 1
    (note,) = notes(target, Namespace(context=context, no_runtime=False))
    assert (f"built for {expected}" if expected else "Set images.architecture") in note
    assert ("pods.nodeSelector limits the region to amd64 nodes (currently 1 of 2)" in note) == is_mixed
    assert ("nodeSelector:  # " in files["fleet/lab.yaml"]) == is_mixed
    assert "architecture" not in notes(target, Namespace(context=context, no_runtime=True))[0]


@pytest.mark.parametrize(
    ("responses", "reason"),
    [
        (cluster("v1.35.2"), "has no nodes"),
        (cluster("v1.35.2", "aws:///a", "gce://b"), "nodes on aws and gcp"),
        ({NODES_PATH: AccessDenied(reason="permission denied")}, "no permission to list nodes"),
    ],
)
def test_provider_is_not_guessed_and_the_error_names_the_cause(responses, reason):
    with pytest.raises(UserError, match=f"{reason}; pass --provider"):
        detect_provider(responses)


@pytest.mark.parametrize("runtime", [(), ("--no-runtime",)])
def test_options_and_a_soak_are_written_to_the_fleet_file(tmp_path, runtime):
    environment = init(tmp_path, *runtime, "--provider=azure", "--kubernetes=v1.34.2", f"--repo-url={URL}")
    assert (environment.regions[0].provider, environment.regions[0].kubernetes) == ("azure", "1.34")
    assert (environment.argocd.repo_url, environment.argocd.soak) == (URL, "10m")


@pytest.mark.parametrize(
    ("remote", "expected"),
    [
        (URL.replace("//", "//ci:secret@"), URL),
        ("ssh://git:secret@git.example.com:22/fleet.git", "ssh://git@git.example.com:22/fleet.git"),
        ("git@git.example.com:team/fleet.git", "git@git.example.com:team/fleet.git"),
        ("../fleet.git", None),
    ],
)
def test_repository_url_is_the_remote_without_its_credentials(tmp_path, remote, expected):
    git(tmp_path, "init", "--quiet")
    git(tmp_path, "remote", "add", "origin", remote)
    assert init(tmp_path).argocd.repo_url == expected


@pytest.mark.parametrize("option", ["--kubernetes=1.29", "--kubernetes=latest", "--repo-url=example.com"])
def test_invalid_option_creates_no_file(tmp_path, option):
    assert novacron(Repository(root=tmp_path), "init", option).returncode == 2
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("runtime", [(), ("--no-runtime",)])
def test_new_fleet_gets_the_newest_kubernetes_that_all_add_ons_support(tmp_path, runtime):
    environment = init(tmp_path, *runtime, f"--repo-url={URL}")
    dns = AddOnSettings(values={"external-dns": {"provider": {"name": "aws"}}})
    region = replace(
        environment.regions[0],
        runtime=False,
        add_ons=AddOns(external_dns=dns),
        listed_add_ons=tuple(DEFAULT_CHART_VERSIONS),
    )
    supported = [
        each for each in KUBERNETES_VERSIONS if not any(unsupported_charts(replace(region, kubernetes=each)))
    ]
    assert region.kubernetes == supported[-1]
    assert with_shared_settings([environment])[0].argocd.has_mutating_policies


def test_existing_fleet_without_a_version_keeps_kubernetes_1_37(tmp_path):
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/lab.yaml").write_text("environment: lab\nversion: 3.7.0\nregions: [{name: one}]\n")
    assert init(tmp_path).regions[0].kubernetes == "1.37"


def test_option_is_not_ignored_silently_in_an_existing_fleet(tmp_path):
    init(tmp_path)
    assert "existing fleet" in novacron(Repository(root=tmp_path), "init", "--provider=aws").stderr
