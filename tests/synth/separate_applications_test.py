"""`applications: separate`: an Application, an AppProject and files of its own for each team."""

import json
import random

import pytest

from charts_py.contract import labels, names
from charts_py.contract.schema.patterns import DNS_LABEL
from charts_py.contract.schema.setting import matches
from tests.fakes import team_fleet
from tests.fakes.team_fleet import TeamFleet, cluster_role, config_map, fleet_file, namespace, service_account
from tests.in_process_cli import novacron, novacron_output
from tests.repository import ROOT, changed_paths, git


@pytest.fixture
def fleet(tmp_path, monkeypatch, rebuild_in_process):
    monkeypatch.setattr("sys.dont_write_bytecode", True)
    return TeamFleet.create(tmp_path / "fleet", applications="separate")


def project(fleet, environment, team):
    name = f"AppProject.argoproj.io_argocd_novacron-{environment}-app-{team}.yaml"
    return fleet.read(f"argocd/applicationsets/app/{environment}/{team}/{name}")["spec"]


def test_project_covers_one_environment_and_the_namespaces_of_one_team(fleet):
    fleet.write("fleet/test.yaml", fleet_file(environment="test", applications="separate", regions=["three"]))
    fleet.set_chart("shop", namespace("shop"), config_map("shop"))
    fleet.set_directory("tools", namespace("tools"), service_account("tools"))
    novacron_output(fleet, "synth")
    assert project(fleet, "lab", "shop")["destinations"] == [
        {"name": "one", "namespace": "shop"},
        {"name": "two", "namespace": "shop"},
    ]
    assert project(fleet, "test", "shop")["destinations"] == [{"name": "three", "namespace": "shop"}]
    assert project(fleet, "lab", "tools")["namespaceResourceWhitelist"] == [
        {"group": "", "kind": "ServiceAccount"}
    ]


@pytest.mark.slow
def test_policy_of_allow_from_belongs_to_core(fleet):
    fleet.write("fleet/lab.yaml", (ROOT / "tests/fakes/two_teams/fleet/lab.yaml").read_text())
    fleet.set_chart("shop", namespace("shop"), team_fleet.deployment("shop"))
    allow = (
        "    app.core.api.allow_from(next(c for c in chart.node.find_all() if 'Deployment' in c.node.id))\n"
    )
    fleet.change("fleet/app/team_shop.py", "    return chart", f"{allow}    return chart")
    novacron_output(fleet, "synth")
    assert project(fleet, "lab", "shop")["destinations"] == [{"name": "lab-1", "namespace": "shop"}]
    assert len(list(fleet.root.glob("generated/lab/lab-1/core/app/shop/NetworkPolicy*_novacron_*"))) == 1


@pytest.mark.slow
def test_opting_in_changes_no_manifest_of_a_chart_and_prunes_nothing(fleet):
    fleet.write("fleet/lab.yaml", fleet_file())
    fleet.set_chart("shop", namespace("shop"), config_map("shop"))
    fleet.set_directory("tools", namespace("tools"), service_account("tools"))
    fleet.commit()
    before = fleet.generated_files()
    fleet.write("fleet/lab.yaml", fleet_file(applications="separate"))
    fleet.commit()
    assert not [path for path in changed_paths(before, fleet.generated_files()) if "/one/app/shop/" in path]
    taken_over = ("patched in place", "the Application of app/tools takes it over")
    assert fleet.effects() == {"Namespace tools": taken_over, "ServiceAccount tools/worker": taken_over}
    novacron_output(fleet, "synth", "--check")


@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [("shared", "separate"), ("separate", "shared")])
def test_switch_that_also_removes_an_object_is_refused_because_nothing_would_prune_it(fleet, old, new):
    fleet.write("fleet/lab.yaml", fleet_file(applications=old))
    fleet.set_chart("shop", namespace("shop"), config_map("shop"))
    fleet.set_directory("tools", namespace("tools"), service_account("tools"))
    fleet.commit()
    fleet.write("fleet/lab.yaml", fleet_file(applications=new))
    fleet.set_chart("shop", namespace("shop"))
    result = novacron(fleet, "synth")
    assert result.returncode == 2
    assert "switches the setting `applications` and also removes objects" in result.stderr
    assert "ConfigMap shop/" in result.stderr

    fleet.set_chart("shop", namespace("shop"), config_map("shop"))
    fleet.commit()
    fleet.set_chart("shop", namespace("shop"))
    fleet.set_directory("tools", namespace("tools"))
    fleet.commit()
    assert [effect for effect, _ in fleet.effects().values()] == ["pruned", "pruned"]


@pytest.mark.slow
def test_switch_to_a_shared_application_keeps_the_project_that_deletes_the_separate_ones(fleet):
    fleet.write("fleet/lab.yaml", fleet_file(applications="separate", regions=["one"]))
    fleet.set_chart("shop", namespace("shop"))
    fleet.commit()
    fleet.write("fleet/lab.yaml", fleet_file(applications="shared", regions=["one"]))
    fleet.commit()
    file = fleet.root / "argocd/applicationsets/app/AppProject.argoproj.io_argocd_novacron-app-rollout.yaml"
    assert file.exists()
    novacron_output(fleet, "synth", "--check")
    novacron_output(fleet, "synth", "--forget-removed")
    assert not file.exists()


@pytest.mark.slow
def test_project_of_a_regions_own_argocd_is_patched_when_the_emptied_core_layer_is_forgotten(fleet):
    settings = {"mode": "per-cluster", "regions": ["one"]}
    fleet.write("fleet/lab.yaml", fleet_file(**settings))
    fleet.set_directory("tools", namespace("tools"))
    fleet.commit()
    fleet.write("fleet/lab.yaml", fleet_file(applications="separate", **settings))
    fleet.commit()
    fleet.set_directory("tools", namespace("tools"), service_account("tools"))
    fleet.commit("--forget-removed")
    verdicts = json.loads(novacron_output(fleet, "diff", "HEAD^", "--json"))["verdicts"]
    effects = {verdict["object"]: verdict["effect"] for verdict in verdicts}
    assert effects["AppProject.argoproj.io argocd/novacron-lab-app-tools"] == "patched in place"


@pytest.mark.slow
def test_charts_get_sync_waves_in_the_order_of_their_dependencies(fleet):
    for name, requires in {"web": ["queue"], "queue": ["database"], "database": [], "other": []}.items():
        fleet.set_chart(name, namespace(name), requires=requires)
    assert "dependency" not in novacron_output(fleet, "synth", "--all-warnings")
    order = {}
    for name in ("database", "queue", "web", "other"):
        annotations = fleet.read(f"argocd/rollouts/lab/app/{name}/applications.yaml")["metadata"][
            "annotations"
        ]
        order[name] = annotations[labels.SYNC_WAVE], annotations[labels.AWAITED]
    assert order == {
        "database": ("0", "true"),
        "queue": ("1", "true"),
        "web": ("2", "false"),
        "other": ("0", "false"),
    }
    fleet.set_chart("database", namespace("database"), requires=["web"])
    assert novacron(fleet, "synth").returncode == 2


def random_change(fleet, rng, team):
    """Replace or remove the objects of a team. Teams whose name ends in 0 use a manifest directory."""
    candidates = [config_map(team, name, str(rng.randrange(9))) for name in ("aaa", "zzz")]
    candidates += [cluster_role(f"{team}-reader"), service_account(team)]
    objects = rng.sample(candidates, rng.randrange(4))
    objects += [namespace(team)] if objects else []
    if team.endswith("0"):
        fleet.set_directory(team, *objects)
    else:
        fleet.set_chart(team, *objects, comments=rng.randrange(3))


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_branches_of_different_teams_merge_cleanly_and_stay_up_to_date(fleet, seed):
    """The repository has no `merge=union`, which GitHub would ignore. The teams' names are adjacent."""
    rng = random.Random(seed)
    fleet.write(
        "fleet/lab.yaml", fleet_file(applications="separate", mode="per-cluster" if seed == 3 else "hub")
    )
    teams = ["a0", "a1", "a2", "a3"]
    fleet.set_chart("a1", namespace("a1"))
    fleet.set_directory("a0", namespace("a0"))
    fleet.commit()
    for _ in range(2):
        base = git(fleet.root, "rev-parse", "HEAD").strip()
        branches = []
        for team in rng.sample(teams, len(teams)):
            git(fleet.root, "checkout", "--quiet", "--detach", base)
            random_change(fleet, rng, team)
            branches.append(fleet.commit())
        git(fleet.root, "checkout", "--quiet", "main")
        for branch in branches:
            git(fleet.root, "merge", "--quiet", "--no-ff", "--no-edit", branch)
        novacron_output(fleet, "synth", "--check")


@pytest.mark.slow
def test_comments_of_two_teams_merge_cleanly_in_a_shared_application(fleet):
    fleet.write("fleet/lab.yaml", fleet_file())
    for team in ("a", "b"):
        fleet.set_chart(team, namespace(team), config_map(team), service_account(team))
    base = fleet.commit()
    branches = []
    for team in ("a", "b"):
        git(fleet.root, "checkout", "--quiet", "--detach", base)
        fleet.set_chart(team, namespace(team), config_map(team), service_account(team), comments=1)
        branches.append(fleet.commit())
    git(fleet.root, "merge", "--quiet", "--no-edit", branches[0])
    novacron_output(fleet, "synth", "--check")


@pytest.mark.slow
def test_forgetting_a_removed_team_is_no_danger(fleet):
    for team in ("shop", "tools"):
        fleet.set_directory(team, namespace(team))
    fleet.commit()
    fleet.set_directory("tools")
    fleet.commit()
    fleet.commit("--forget-removed")
    assert not [path for path in fleet.generated_files() if "tools" in path]
    report = novacron_output(fleet, "diff", "HEAD^", "--fail-on", "danger")
    assert "novacron-lab-app-tools-rollout: pruned" in report
    assert "record-dropped" in report


def test_chart_name_that_is_not_a_dns_label_gets_a_distinct_valid_one():
    charts = ["shop", "Shop", "my%20shop", "my-shop", "%C3%A9", "a" * 80, "a" * 81]
    labels_by_chart = {chart: names.chart_name(f"app/{chart}") for chart in charts}
    assert (labels_by_chart["shop"], labels_by_chart["my-shop"]) == ("shop", "my-shop")
    assert len(set(labels_by_chart.values())) == len(charts)
    assert all(matches(DNS_LABEL, label) for label in labels_by_chart.values())
