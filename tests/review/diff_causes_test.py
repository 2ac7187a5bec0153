"""`novacron diff` names every source line that contributed to a change, and never runs the user's app."""

import json
import shutil

import pytest
import yaml

from tests.fakes.granted_fleet import POSTGRESQL, GrantedFleet
from tests.fakes.reviewed_change import manifest, workload
from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository, git
from tests.review.mutations import SHOP_DIR
from tests.review.pull_requests import commit, open_pull_request, production

FLEET = "fleet/lab.yaml"
WEB = "fleet/manifests/lab/web.yaml"
TEXT = """\
environment: lab
version: 3.7.0
defaults:
  api: {minReplicas: 2}
regions:
  - name: one
    dwcp: {acp: {nodes: 5}}
"""
REGION = "NovaCronRegion.novacron.io novacron/one"
API = "Deployment.apps novacron/novacron-api"
HPA = "HorizontalPodAutoscaler.autoscaling novacron/novacron-api-hpa"


@pytest.fixture(scope="module")
def template(tmp_path_factory):
    root = tmp_path_factory.mktemp("fleet")
    (root / WEB).parent.mkdir(parents=True)
    shutil.copy(SHOP_DIR / "web.yaml", root / WEB)
    (root / FLEET).write_text(TEXT)
    (root / "requirements.txt").write_text("novacron==3.7.0\n")
    (root / ".gitignore").write_text("/.novacron/\n__pycache__/\n")
    git(root, "init", "-qb", "main")
    commit(Repository(root=root))
    return root


@pytest.fixture
def lab(template, tmp_path):
    shutil.copytree(template, tmp_path / "a fleet")
    return Repository(root=tmp_path / "a fleet")


def causes(repository):
    novacron_output(repository, "synth")
    return reported(repository)


def reported(repository):
    return {
        each["object"]: each["causes"]
        for each in json.loads(novacron_output(repository, "diff", "--json"))["verdicts"]
    }


@pytest.mark.slow
def test_each_object_names_exactly_the_fleet_lines_that_changed_it(lab):
    lab.change(FLEET, "3.7.0", "3.8.0")
    lab.change(FLEET, "nodes: 5", "nodes: 7")
    lab.change(FLEET, "minReplicas: 2", "minReplicas: 3")
    version, nodes = f"{FLEET}:2:10: version", f"{FLEET}:7:25: regions[0].dwcp.acp.nodes"
    replicas = f"{FLEET}:4:22: defaults.api.minReplicas"
    by_object = causes(lab)
    assert by_object[REGION] == [version, replicas, nodes]
    assert by_object[API] == [version]
    assert by_object[HPA] == [replicas]


@pytest.mark.slow
def test_users_object_names_its_manifest_lines_and_the_fleet_lines_that_apply_to_it(lab):
    lab.change(WEB, "web:1.0.0", "web:1.1.0")
    lab.change(WEB, "value: db.shop", "value: db-2.shop")
    lab.change(FLEET, "defaults:\n", "defaults:\n  labels: {owner: platform}\n")
    lab.change(FLEET, "nodes: 5", "nodes: 7")
    container, label = "spec.template.spec.containers[web]", f"{FLEET}:4:19: defaults.labels.owner"
    by_object = causes(lab)
    assert by_object["Deployment.apps shop/web"] == [
        f"{WEB}:31:9: {container}.image",
        f"{WEB}:33:24: {container}.env[HOST].value",
        label,
    ]
    assert by_object["Service shop/web"] == [label]


@pytest.mark.slow
def test_removed_manifest_is_the_cause_of_its_pruning(lab):
    text = (lab.root / WEB).read_text()
    (lab.root / WEB).write_text(text[: text.rindex("---")])
    assert causes(lab) == {"Service shop/web": [f"{WEB}:41:1: removed"]}


@pytest.mark.parametrize("removed_key", ["", ", removedSince: true"])
def test_upgrade_is_distinguished_from_a_fleet_edit_in_the_same_pull_request(lab, removed_key):
    lab.change(FLEET, "nodes: 5", f"nodes: 5{removed_key}")
    for name in ("Deployment.apps_novacron_novacron-api", "NovaCronRegion.novacron.io_novacron_one"):
        (file,) = lab.root.glob(f"generated/lab/one/core/*/{name}.yaml")
        file.write_text(file.read_text().replace("  labels:\n", "  labels:\n    older: release\n", 1))
    git(lab.root, "commit", "-qam", "What an older release generated")
    lab.change("requirements.txt", "3.7.0", "3.8.0")
    lab.change(FLEET, f"nodes: 5{removed_key}", "nodes: 7")
    nodes = f"{FLEET}:7:25: regions[0].dwcp.acp.nodes"
    by_object = causes(lab)
    assert by_object[API] == ["NovaCron upgrade"]
    assert by_object[REGION] == [nodes, "NovaCron upgrade"]
    assert by_object["NovaCronCluster.novacron.io novacron/lab"] == [nodes]


@pytest.mark.slow
def test_upgrade_is_a_cause_of_an_object_that_it_adds_and_an_edit_only_changes(lab):
    (file,) = lab.root.glob("generated/lab/one/core/*/NovaCronRegion.novacron.io_novacron_one.yaml")
    file.unlink()
    git(lab.root, "commit", "-qam", "What an older release generated")
    lab.change("requirements.txt", "3.7.0", "3.8.0")
    lab.change(FLEET, "nodes: 5", "nodes: 7")
    assert causes(lab)[REGION] == [f"{FLEET}:7:25: regions[0].dwcp.acp.nodes", "NovaCron upgrade"]


ARGOCD = "argocd: {mode: hub, repoURL: 'https://git.example.com/fleet.git', revision: main}\n"


def upgrade_and_track_another_branch(lab):
    lab.change(FLEET, "defaults:", f"{ARGOCD}defaults:")
    lab.synth()
    lab.change("argocd/applicationsets/core/lab.yaml", "  labels:\n", "  labels:\n    older: release\n")
    git(lab.root, "add", "--all")
    git(lab.root, "commit", "-qm", "What an older release generated")
    lab.change("requirements.txt", "3.7.0", "3.8.0")
    lab.change(FLEET, "revision: main", "revision: stable")
    lab.synth()
    return reported(lab)


@pytest.mark.slow
def test_upgrade_and_fleet_edit_are_both_causes_of_an_object_of_argocd_that_both_change(lab):
    by_object = upgrade_and_track_another_branch(lab)
    revision = f"{FLEET}:3:77: argocd.revision"
    assert by_object["ApplicationSet.argoproj.io argocd/novacron-lab-core"] == [revision, "NovaCron upgrade"]
    assert by_object["ApplicationSet.argoproj.io argocd/novacron-lab-dwcp"] == [revision]


@pytest.mark.long(seconds=15)
def test_upgrade_is_not_the_only_possible_cause_of_a_change_to_the_rollout_of_the_app(lab):
    (lab.root / "fleet/app").mkdir()
    (lab.root / "fleet/app/main.py").write_text(APP)
    by_object = upgrade_and_track_another_branch(lab)
    rollout = by_object["ApplicationSet.argoproj.io argocd/novacron-lab-app"]
    assert rollout == ["NovaCron upgrade or an edit in fleet/"]


APP = """\
import cdk8s

from charts_py import RegionApp


def build(region):
    app = RegionApp(region)
    app.core.consensus.stateful_set.add_json_patch(cdk8s.JsonPatch.add("/spec/minReadySeconds", 30))
    chart = cdk8s.Chart(app, "reports", namespace="shop")
    settings = cdk8s.ApiObject(chart, "c", api_version="v1", kind="ConfigMap", metadata={"name": "reports"})
    settings.add_json_patch(cdk8s.JsonPatch.add("/data", {"format": "pdf"}))
    return app
"""
CONSENSUS = "StatefulSet.apps novacron/novacron-consensus"


@pytest.mark.long(seconds=15)
def test_line_of_the_app_is_the_cause_of_what_it_creates_patches_and_stops_patching(lab):
    main = "fleet/app/main.py"
    (lab.root / main).parent.mkdir()
    (lab.root / main).write_text(APP)
    lab.change(FLEET, "3.7.0", "3.8.0")
    version = f"{FLEET}:2:10: version"
    lab.synth()
    by_object = reported(lab)
    assert by_object[CONSENSUS] == [f"{main}:8:1: spec.minReadySeconds", version]
    assert by_object["ConfigMap shop/reports"] == [f"{main}:10:1"]
    assert by_object[API] == [version]
    git(lab.root, "add", "--all")
    git(lab.root, "commit", "-qm", "Add an app")
    lab.change(main, "app.core.consensus", "# app.core.consensus")
    lab.change(main, "pdf", "csv")
    lab.synth()
    assert reported(lab) == {
        CONSENSUS: [f"{main}:8:1: spec.minReadySeconds (removed)"],
        "ConfigMap shop/reports": [f"{main}:11:1: data.format"],
    }


@pytest.mark.slow
@pytest.mark.needs("kubectl")
def test_inputs_of_a_kustomization_are_the_cause_of_its_objects(lab):
    directory = "fleet/manifests/lab/conf"
    (lab.root / directory).mkdir()
    shutil.copy(SHOP_DIR / "nginx.yaml", lab.root / directory)
    (lab.root / directory / "kustomization.yaml").write_text("resources: [nginx.yaml]\n")
    commit(lab)
    lab.change(f"{directory}/nginx.yaml", "30s", "60s")
    lab.change(f"{directory}/kustomization.yaml", "\n", "\ncommonAnnotations: {team: shop}\n")
    assert causes(lab) == {
        "ConfigMap shop/conf": [
            f"{directory}/nginx.yaml:8:1: data.nginx.conf",
            f"{directory}/kustomization.yaml",
        ]
    }


def test_diff_never_runs_the_app(lab):
    marker = lab.root / "the app ran"
    (lab.root / "fleet/app").mkdir()
    (lab.root / "fleet/app/main.py").write_text(f"open({str(marker)!r}, 'w').close()\n")
    lab.change(FLEET, "nodes: 5", "nodes: 7")
    for form in ((), ("--json",), ("--markdown",), ("--html",)):
        assert "never runs" in novacron_output(lab, "diff", *form)
    assert "never runs" not in novacron_output(lab, "diff", "--synth-check", "success")
    assert not marker.exists()


def test_color_is_used_only_on_request_or_on_a_terminal(lab, monkeypatch):
    (file,) = lab.root.glob("generated/lab/one/core/own/Deployment*")
    file.write_text(file.read_text().replace("replicas: 3", "replicas: 4"))
    for name in ("NO_COLOR", "FORCE_COLOR"):
        monkeypatch.delenv(name, raising=False)
    assert "\n-  replicas: 3\n+  replicas: 4\n" in novacron_output(lab, "diff")
    monkeypatch.setenv("FORCE_COLOR", "1")
    assert "\n\x1b[0;31m-  replicas: 3\n\x1b[0;32m+  replicas: 4\n\x1b[0m" in novacron_output(lab, "diff")
    monkeypatch.setenv("NO_COLOR", "1")
    assert "\x1b" not in novacron_output(lab, "diff")


@pytest.mark.long(seconds=20)
def test_new_region_has_one_notice_for_its_built_in_rbac(tmp_path):
    repository = production(tmp_path)
    open_pull_request(repository, "new-region")
    comment = novacron_output(repository, "diff", "--markdown")
    risks = comment.partition("#### Risks\n\n")[2].partition("\n\n")[0].splitlines()
    # The number of these notices depends on the pinned versions of the add-ons.
    lagging_add_ons = [risk for risk in risks if "`kubernetes-unsupported`" in risk]
    assert all(risk.startswith("- **Notice**") for risk in lagging_add_ons)
    risks = [risk for risk in risks if risk not in lagging_add_ons]
    assert [risk.partition(": ")[0].split()[-1] for risk in risks] == [
        "`weaker-pod-security`",  # the user's privileged namespace
        "`service-exposed`",  # the region's public load balancer
        "`more-rights`",
    ]
    assert risks[-1].startswith("- **Notice**")
    assert novacron(repository, "diff", "--fail-on", "danger").returncode == 0
    assert "do not fit" not in novacron_output(repository, "diff", "--markdown", "--full")


TAGGED_APP = """\
import json
import pathlib

import cdk8s

from charts_py import RegionApp


def build(region):
    app = RegionApp(region)
    tags = json.loads((pathlib.Path(__file__).parent / "tags.json").read_text())
    chart = cdk8s.Chart(app, "reports", namespace="shop")
    for name, data in (("tag", "web:" + tags["web"]), ("count", str(len(tags)))):
        settings = cdk8s.ApiObject(chart, name, api_version="v1", kind="ConfigMap", metadata={"name": name})
        settings.add_json_patch(cdk8s.JsonPatch.add("/data", {"value": data}))
    return app
"""


@pytest.mark.long(seconds=15)
def test_file_that_the_app_reads_is_the_cause_and_unchanged_lines_are_not(lab):
    tags = "fleet/app/tags.json"
    (lab.root / "fleet/app").mkdir()
    (lab.root / "fleet/app/main.py").write_text(TAGGED_APP)
    (lab.root / tags).write_text('{\n"web": "1.4.2"\n}\n')
    lab.change(FLEET, "regions:\n", "regions:\n  - name: two\n")
    commit(lab)
    (lab.root / tags).write_text('{\n"worker": "stable",\n"web": "1.5.0"\n}\n')
    lab.change(FLEET, "  - name: two\n", "")
    lab.synth()
    verdicts = json.loads(novacron_output(lab, "diff", "--json"))["verdicts"]
    patched = {
        verdict["object"]: verdict["causes"]
        for verdict in verdicts
        if verdict["object"].startswith("ConfigMap shop/") and verdict["changes"]
    }
    assert patched["ConfigMap shop/tag"] == [f"{tags}:3:1: data.value"]
    assert patched["ConfigMap shop/count"][0] == f"{tags}:2:1"
    left = {tuple(verdict["causes"]) for verdict in verdicts if verdict["clusters"] == ["lab/two"]}
    assert left == {(f"{FLEET}:6:3: regions.two (removed)",)}


@pytest.mark.slow
@pytest.mark.needs("kubectl")
def test_generator_input_of_a_base_is_the_cause_of_the_old_and_the_new_config_map(lab):
    files = {
        "apps/blog/blog.env": "THEME=light\n",
        "apps/blog/notes.txt": "unused\n",
        "apps/blog/kustomization.yaml": "configMapGenerator: [{name: blog, envs: [blog.env]}]\n"
        "namespace: shop\n",
        "fleet/manifests/lab/blog/kustomization.yaml": "resources: [../../../../apps/blog]\n",
    }
    for path, text in files.items():
        (lab.root / path).parent.mkdir(parents=True, exist_ok=True)
        (lab.root / path).write_text(text)
    commit(lab)
    lab.change("apps/blog/blog.env", "light", "dark")
    lab.change("apps/blog/notes.txt", "unused", "dark")
    assert list(causes(lab).values()) == [["apps/blog/blog.env"]] * 2


@pytest.mark.slow
def test_changed_config_map_is_the_cause_of_the_restart_that_its_checksum_triggers(lab):
    settings = "fleet/manifests/lab/settings.yaml"
    pod = "containers: [{name: a, image: 'a:1', envFrom: [{configMapRef: {name: settings}}]}]"
    reader = workload("reader", pod, annotations={"novacron.io/restart-on-config-change": "true"})
    reader["spec"]["selector"] = {"matchLabels": {"app": "reader"}}
    (lab.root / settings).write_text(
        yaml.dump_all([manifest("ConfigMap", "settings", "data: {mode: slow}"), reader])
    )
    commit(lab)
    lab.change(settings, "slow", "fast")
    line = [f"{settings}:3:3: data.mode"]
    assert causes(lab) == {"ConfigMap shop/settings": line, "Deployment.apps shop/reader": line}
    assert "old-config-in-use" not in novacron_output(lab, "diff")


@pytest.mark.slow
def test_new_region_is_the_cause_of_its_copies_of_unchanged_manifests(lab):
    lab.change(FLEET, "regions:\n", "regions:\n  - name: two\n")
    assert causes(lab)["Service shop/web"] == [f"{FLEET}:6:5: regions[0]"]


@pytest.mark.slow
def test_upgrade_is_a_possible_cause_of_an_object_that_the_app_stops_generating(tmp_path):
    fleet = GrantedFleet.with_calls(tmp_path / "fleet", POSTGRESQL)
    (database,) = fleet.root.glob("generated/lab/one/core/app/shop/Database.*")
    database.unlink()
    fleet.write("requirements.txt", "novacron==4.0.0\n")
    git(fleet.root, "add", "requirements.txt")
    with fleet.editing() as settings:
        settings["defaults"]["postgresql"]["archiveInRegion"] = False
    verdicts = fleet.report(base="HEAD")["verdicts"]
    (pruned,) = (each for each in verdicts if each["object"].startswith("Database."))
    assert pruned["causes"] == ["NovaCron upgrade or an edit that the app reads"]


@pytest.mark.long(seconds=15)
def test_oldest_kubernetes_version_is_the_cause_in_the_applications_of_every_environment(lab):
    for name, version in (("lab", "1.35"), ("other", "1.36")):
        (lab.root / f"fleet/{name}.yaml").write_text(
            f"environment: {name}\nruntime: false\napplications: separate\n"
            "argocd: {mode: hub, repoURL: 'https://git.example.com/a/b.git'}\n"
            f"regions: [{{name: one, cluster: {name}, kubernetes: '{version}'}}]\n"
        )
        (lab.root / f"fleet/manifests/{name}/team").mkdir(parents=True)
        namespace = manifest("Namespace", "team", namespace="")
        (lab.root / f"fleet/manifests/{name}/team/namespace.yaml").write_text(yaml.safe_dump(namespace))
    (lab.root / WEB).unlink()
    commit(lab)
    lab.change(FLEET, "1.35", "1.36")
    by_object = causes(lab)
    assert any("novacron-other" in name for name in by_object)
    assert {cause.rpartition(" ")[2] for each in by_object.values() for cause in each} == {
        "regions[0].kubernetes"
    }


@pytest.mark.slow
def test_upgrade_is_a_possible_cause_of_a_change_to_the_apps_object_that_no_edit_explains(tmp_path):
    fleet = GrantedFleet.with_calls(tmp_path / "fleet", POSTGRESQL)
    (file,) = fleet.root.glob("generated/lab/one/app/shop/Deployment.*")
    file.write_text(file.read_text().replace("\nspec:\n", "\nspec:\n  revisionHistoryLimit: 77\n", 1))
    fleet.write("requirements.txt", "novacron==4.0.0\n")
    git(fleet.root, "add", "requirements.txt")
    with fleet.editing() as settings:
        settings["defaults"]["postgresql"]["archiveInRegion"] = False
    verdicts = fleet.report(base="HEAD")["verdicts"]
    (changed,) = (each for each in verdicts if each["object"].startswith("Deployment."))
    assert changed["causes"] == ["NovaCron upgrade or an edit that the app reads"]
