"""The work of a review grows with the size of a change. The tests count function calls instead of time."""

import cProfile
import json

import pytest
import yaml

from charts_py.cli import main
from charts_py.contract.version import VERSION
from charts_py.generated_files.git_tree import ChangedFile, WorkingTree
from charts_py.review.fleet.files import review_files
from tests.fakes.reviewed_change import manifest, verdicts, workload
from tests.repository import git

FLEET = """\
environment: lab
runtime: false
applications: separate
argocd: {mode: hub, repoURL: "https://git.example.com/fleet.git"}
regions: [{name: one}]
"""


def count_calls(function, *arguments, name=""):
    """Return the number of calls of all Python functions, or of those with this name."""
    profile = cProfile.Profile(builtins=False)
    profile.runcall(function, *arguments)
    # Python 3.15 also records some built-in methods, whose `code` is a string.
    entries = [entry for entry in profile.getstats() if not isinstance(entry.code, str)]
    return sum(entry.callcount for entry in entries if name in ("", entry.code.co_name))


def team(name, version, namespace="shop"):
    """Return a workload with an autoscaler and a policy. In version 2, it restarts and loses its Secret."""
    policy = {"spec": {"podSelector": {"matchLabels": {"app": name}}, "ingress": [{}]}}
    scaler = {"spec": {"scaleTargetRef": {"kind": "Deployment", "name": name}, "maxReplicas": 3}}
    return [
        workload(name, f"containers: [{{name: main, image: 'shop:{version}'}}]", namespace=namespace),
        manifest("HorizontalPodAutoscaler.autoscaling", name, scaler, namespace),
        manifest("NetworkPolicy.networking.k8s.io", f"{name}-{version}", policy, namespace),
        manifest("ConfigMap", name, {"data": {"version": str(version)}}, namespace),
        manifest("Secret" if version == 1 else "ServiceAccount", name, {}, namespace),
    ]


def teams(count, version, prefix, *, own_namespaces=False):
    objects = []
    for number in range(count):
        objects += team(f"{prefix}{number}", version, f"team-{number}" if own_namespaces else "shop")
    return objects


@pytest.mark.slow
@pytest.mark.parametrize("own_namespaces", [False, True])
def test_four_times_the_workloads_take_four_times_the_calls(own_namespaces):
    def calls(count):
        prefix = f"web-{count}-{own_namespaces}-".lower()  # New names keep the caches from helping.
        sides = [teams(count, version, prefix, own_namespaces=own_namespaces) for version in (1, 2)]
        return count_calls(verdicts, *sides)

    calls(1)
    assert calls(60) < 4.2 * calls(15)


def changed_regions(count):
    """Return the files of regions that get the same new image."""
    files = []
    old, new = (yaml.safe_dump(team("web", version)[0]).encode() for version in (1, 2))
    for number in range(count):
        files.append(ChangedFile(path=f"generated/lab/r{number}/app/web/Deployment.yaml", old=old, new=new))
    return files


@pytest.mark.parametrize("step", ["redact", "pods_gain_node_access", "entry_point_exposed"])
def test_change_that_is_equal_in_all_regions_is_examined_once(step, tmp_path):
    one, many = (
        count_calls(review_files, changed_regions(count), WorkingTree(tmp_path), name=step)
        for count in (1, 20)
    )
    assert one == many > 0


def test_rule_that_reads_the_cluster_runs_for_each_region():
    secret, user = manifest("Secret", "web"), workload("web", "imagePullSecrets: [{name: web}]")
    before = {"lab/used/app": [secret, user], "lab/unused/app": [secret]}
    severities = {
        verdict.clusters: verdict.risks[0].severity.name
        for verdict in verdicts(before, {"lab/used/app": [user]})
    }
    assert severities == {("lab/used",): "WARNING", ("lab/unused",): "NOTICE"}


def change_label(root, regions):
    """Commit a fleet, and then change a label of all its objects."""
    fleet = {"environment": "lab", "regions": [{"name": f"r{number}"} for number in range(regions)]}
    (root / "fleet").mkdir(parents=True)
    (root / ".gitignore").write_text("/.novacron/\n")
    git(root, "init", "-q")
    for team_label in ("before", "after"):
        git(root, "add", "--all")
        git(root, "commit", "-qm", "Save the fleet", "--allow-empty")
        fleet["defaults"] = {"labels": {"team": team_label}}
        (root / "fleet/lab.yaml").write_text(yaml.safe_dump({**fleet, "version": VERSION}))
        assert main(["synth", "--root", str(root)]) == 0


@pytest.mark.slow
def test_edit_that_changes_all_regions_alike_is_replayed_once(tmp_path):
    def calls(regions):
        change_label(tmp_path / str(regions), regions)
        return count_calls(
            main, ["diff", "HEAD", "--root", str(tmp_path / str(regions))], name="_with_settings"
        )

    # Each region replays only the component with its own NovaCronRegion, for both versions of the file.
    assert calls(4) - calls(2) == 2 * 2


@pytest.mark.slow
def test_validating_four_times_the_clusters_takes_four_times_the_calls(tmp_path):
    def calls(count):
        root = tmp_path / str(count)
        for number in range(count):
            directory = root / f"c{number}"
            directory.mkdir(parents=True)
            settings = manifest("ConfigMap", f"settings-{count}-{number}")
            spec = {
                "project": "default",
                "source": {"repoURL": "https://git.example.com/fleet.git", "path": directory.name},
                "destination": {"name": directory.name, "namespace": "shop"},
            }
            application = manifest("Application.argoproj.io", directory.name, {"spec": spec}, "argocd")
            application["apiVersion"] = "argoproj.io/v1alpha1"
            (directory / "settings.json").write_text(json.dumps(settings))
            (root / f"{directory.name}.json").write_text(json.dumps(application))
        return count_calls(main, ["validate", str(root)], name="instance_of")

    assert 0 < calls(20) <= 4 * calls(5)


def write_teams(root, count, version):
    """Write a directory for each team, whose object version 2 renames, and a file that all teams share."""
    directory = root / "fleet/manifests/lab"
    shared = [manifest("Namespace", "shop", namespace="")]
    for number in range(count):
        name = f"team-{count}-{number}"
        (directory / name).mkdir(parents=True, exist_ok=True)
        (directory / name / "settings.yaml").write_text(
            yaml.safe_dump(manifest("ConfigMap", f"{name}-{version}"))
        )
        shared.append(manifest("ConfigMap", name, {"data": {"version": str(version)}}))
    (directory / "shared.yaml").write_text(yaml.safe_dump_all(shared))
    assert main(["synth", "--root", str(root)]) == 0


@pytest.mark.slow
def test_causes_for_four_times_the_teams_take_four_times_the_calls(tmp_path):
    def calls(count):
        root = tmp_path / str(count)
        (root / "fleet").mkdir(parents=True)
        (root / "fleet/lab.yaml").write_text(FLEET)
        write_teams(root, count, 1)
        git(root, "init", "-q")
        git(root, "add", "fleet", "generated", "argocd")
        git(root, "commit", "-qm", "Add the teams")
        write_teams(root, count, 2)
        return count_calls(main, ["diff", "HEAD", "--root", str(root)])

    calls(1)
    assert calls(60) < 4.1 * calls(15)
