"""`novacron synth` with an app in `fleet/app/main.py`."""

import json
import os
import re
import shutil
import sys
import textwrap

import cdk8s
import pytest
import yaml

from charts_py.charts import workloads
from charts_py.synth.user_app import user_app
from tests.in_process_cli import novacron, novacron_output
from tests.repository import (
    ROOT,
    Repository,
    changed_paths,
    git,
    program_output,
    run_program,
    standalone_fleet_file,
    write_program,
)

EXAMPLE = ROOT / "tests/fakes/two_teams"
REGION = "generated/lab/lab-1"
HPA = f"{REGION}/core/api/HorizontalPodAutoscaler.autoscaling_novacron_novacron-api-hpa.yaml"
HEAD = """\
import cdk8s
from charts_py import Manifests, RegionApp
def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "shop", namespace="novacron")
"""
"""The statements of a test start on line 6."""
SETTINGS = (
    'settings = cdk8s.ApiObject(chart, "s", api_version="v1", kind="ConfigMap", '
    'metadata={"name": "settings"})'
)


@pytest.fixture
def fleet(tmp_path):
    (tmp_path / "fleet/app").mkdir(parents=True)
    shared_layout = (EXAMPLE / "fleet/lab.yaml").read_text().replace("applications: separate\n", "")
    (tmp_path / "fleet/lab.yaml").write_text(shared_layout)
    return Repository(root=tmp_path)


@pytest.fixture
def quick(fleet, rebuild_in_process):
    return fleet


def write_app(fleet, *statements):
    body = textwrap.indent("\n".join([*statements, "return app\n"]), "    ")
    (fleet.root / "fleet/app/main.py").write_text(HEAD + body)


def read(fleet, path):
    return yaml.safe_load((fleet.root / path).read_text())


def findings(fleet):
    return json.loads(novacron_output(fleet, "synth", "--json", code=1))["findings"]


def test_change_to_a_construct_class_reaches_generated(fleet, monkeypatch):
    initialize = workloads.Api.__init__

    def patched(self, *arguments, **options):
        initialize(self, *arguments, **options)
        self.autoscaler.add_json_patch(cdk8s.JsonPatch.replace("/spec/maxReplicas", 7))

    monkeypatch.setattr(workloads.Api, "__init__", patched)
    novacron_output(fleet, "synth")
    assert read(fleet, HPA)["spec"]["maxReplicas"] == 7


@pytest.mark.slow
def test_app_that_changes_nothing_changes_no_file(quick):
    novacron_output(quick, "synth")
    write_app(quick)
    novacron_output(quick, "synth", "--check")


@pytest.mark.slow
def test_patch_changes_one_manifest_and_explain_names_its_line(quick):
    novacron_output(quick, "synth")
    before = quick.generated_files()
    write_app(
        quick,
        'app.core.api.autoscaler.add_json_patch(cdk8s.JsonPatch.replace("/spec/maxReplicas", 7))',
        'app.core.api.autoscaler.metadata.add_label("audit", "yes")',
    )
    novacron_output(quick, "synth")
    assert changed_paths(before, quick.generated_files()) == {HPA}
    quick.change("fleet/app/main.py", "import cdk8s", "raise SystemExit('explain must not run the app')")
    (row,) = json.loads(novacron_output(quick, "explain", "lab.lab-1.api.maxReplicas", "--json"))
    assert (row["value"], row["origin"]["file"], row["origin"]["line"]) == (7, "fleet/app/main.py", 6)
    assert "metadata.labels.audit" in novacron_output(quick, "explain", "lab.lab-1.api").splitlines()[-1]
    assert "fleet/app" not in novacron_output(quick, "explain", "lab.lab-1.consensus")


@pytest.mark.slow
def test_own_chart_gets_its_own_application_and_project(quick):
    write_app(
        quick,
        SETTINGS,
        'chart.node.try_remove_child("s") if region.name == "other" else None',
        'class_ = cdk8s.ApiObject(chart, "c", api_version="storage.k8s.io/v1", kind="StorageClass")',
        'class_.add_json_patch(cdk8s.JsonPatch.add("/provisioner", "example.com/disk"))',
    )
    novacron_output(quick, "synth")
    project = read(quick, "argocd/applicationsets/app/AppProject.argoproj.io_argocd_novacron-app.yaml")[
        "spec"
    ]
    assert [each["kind"] for each in project["clusterResourceWhitelist"]] == ["StorageClass"]
    assert [each["kind"] for each in project["namespaceResourceWhitelist"]] == ["ConfigMap"]
    source = read(quick, "argocd/applicationsets/app/lab.yaml")["spec"]["template"]["spec"]["source"]
    assert source["path"] == "generated/lab/{{.region}}/app"
    assert "novacron-app-fleet" in (quick.root / "argocd/install/one-fleet.yaml").read_text()
    assert f"{REGION}/app/shop/ConfigMap_novacron_settings.yaml" in quick.generated_files()

    (quick.root / "fleet/app/main.py").unlink()
    novacron_output(quick, "synth")
    remaining = [path for path in quick.generated_files() if path.startswith(f"{REGION}/app")]
    assert remaining == [f"{REGION}/app/emptied.txt"]


def test_chart_with_only_cluster_scoped_objects_can_be_synced(quick):
    write_app(
        quick, 'cdk8s.ApiObject(chart, "n", api_version="v1", kind="Namespace", metadata={"name": "shop"})'
    )
    novacron_output(quick, "synth")
    assert "namespace" not in read(quick, f"{REGION}/app/shop/Namespace_shop.yaml")["metadata"]


def test_object_in_a_novacron_chart_stays_in_that_layer_and_gets_fleet_labels(quick):
    quick.change("fleet/lab.yaml", "defaults:", "defaults:\n  labels: {team: a}")
    write_app(
        quick, SETTINGS.replace("chart", "app.core").replace('"name"', '"namespace": "novacron", "name"')
    )
    novacron_output(quick, "synth")
    assert read(quick, f"{REGION}/core/app/ConfigMap_novacron_settings.yaml")["metadata"]["labels"] == {
        "team": "a"
    }
    assert "argocd/novacron-app.yaml" not in quick.generated_files()


def test_values_of_an_included_file_and_of_a_fleet_manifest_survive(quick):
    text = """\
        {apiVersion: argoproj.io/v1alpha1, kind: Application,
         metadata: {name: NAME, namespace: novacron, finalizers: []},
         spec: {project: a, destination: {}, source: {repoURL: a, helm: {valuesObject:
           {most: 9223372036854775807, none: null, empty: [], constructor: 1, __proto__: 2}}}}}
        """
    checks = "checks: {rules: {argo-application-not-read: ignore}}"
    quick.change("fleet/lab.yaml", "defaults:", f"defaults:\n  {checks}")
    (quick.root / "fleet/manifests/lab").mkdir(parents=True)
    (quick.root / "fleet/manifests/lab/a.yaml").write_text(text.replace("NAME", "a"))
    (quick.root / "fleet/app/b.yaml").write_text(text.replace("NAME", "b"))
    write_app(quick, 'cdk8s.Include(chart, "b", url="fleet/app/b.yaml")')
    novacron_output(quick, "synth", "--root", str(quick.root))
    for directory, name in (("core/own", "a"), ("app/shop", "b")):
        written = read(quick, f"{REGION}/{directory}/Application.argoproj.io_novacron_{name}.yaml")
        assert written == yaml.safe_load(text.replace("NAME", name))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("statements", "rule", "line"),
    [
        ([SETTINGS, 'settings.add_json_patch(cdk8s.JsonPatch.add("/dta", {}))'], "schema", 7),
        (["pass", SETTINGS.replace('{"name"', '{"namespace": "nowhere", "name"')], "namespace-missing", 7),
        (
            [
                'app.core.consensus.stateful_set.metadata.add_label("a", "b")',
                'app.core.api.service.add_json_patch(cdk8s.JsonPatch.add("/spec/selector/app", "x"))',
            ],
            "service-selects-nothing",
            7,
        ),
        (
            ["pass", "app.core.api.node.try_remove_child(app.core.api.service_account.node.id)"],
            "service-account-missing",
            7,
        ),
    ],
)
def test_finding_names_the_line_of_the_app(quick, statements, rule, line):
    write_app(quick, *statements)
    causes = {each["rule"]: each["cause"] for each in findings(quick)}
    assert (causes[rule]["file"], causes[rule]["line"]) == ("fleet/app/main.py", line)
    assert not quick.generated_files()


def test_finding_that_the_fleet_causes_is_not_blamed_on_the_app(quick):
    quick.change(
        "fleet/lab.yaml", "defaults:", "defaults:\n  patches: {Service/novacron-api: {spec: {tpe: a}}}"
    )
    write_app(quick, 'app.core.api.service.metadata.add_label("a", "b")')
    assert {each["cause"]["file"] for each in findings(quick)} == {"fleet/lab.yaml"}


def test_style_finding_on_an_app_object_is_a_warning_with_its_line(quick):
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "a", "namespace": "novacron"}}
    service["spec"] = {"selector": {"app": "none"}, "ports": [{"name": "http", "port": 80}]}
    write_app(quick, f'Manifests(chart, "a", [{service}])')
    assert "warning: fleet/app/main.py:6: service-selects-nothing" in novacron_output(quick, "synth")


@pytest.mark.parametrize(
    ("statements", "expected"),
    [
        (["1 / 0"], "main.py:6:1: ZeroDivisionError: division by zero (region lab/lab-1)"),
        (["if"], "main.py:6:1: SyntaxError: invalid syntax"),
        (["import helper"], "helper.py:2:1: KeyError: 'a'"),
        (
            ["import not_installed"],
            "main.py:6:1: ModuleNotFoundError: No module named 'not_installed'. Install",
        ),
        (
            ["from imports import k8s"],
            "main.py:6:1: ModuleNotFoundError: No module named 'imports'. Run `cdk8s import`",
        ),
        (
            [SETTINGS, "app.core.api.allow_from(settings)"],
            "main.py:7:1: ValueError: shop/s has no pod template",
        ),
        (
            [
                SETTINGS,
                'other = cdk8s.ApiObject(chart, "t", api_version="v1", kind="ConfigMap")',
                "settings.add_dependency(other), other.add_dependency(settings)",
            ],
            "main.py:6:1: shop/s: add_dependency forms a cycle through shop/s, shop/t",
        ),
        (["raise SystemExit(0)"], "main.py:6:1: SystemExit"),
        (["return chart"], "main.py:3:1: build() must return the RegionApp, but it returned Chart"),
        (["app.core.redis.cluster"], "main.py:6:1: MissingObjectError: core/redis has no RedisCluster"),
        (['cdk8s.Chart(app, "shop")'], "main.py:6:1: RuntimeError: There is already a Construct with name"),
        (['cdk8s.Include(chart, "a", url="none.yaml")'], "main.py:6:1: RuntimeError: ENOENT"),
        (
            [SETTINGS, SETTINGS.replace('"s"', '"t"')],
            "main.py:7:1: shop/t: app/shop: ConfigMap novacron/settings is",
        ),
        (
            ["import dataclasses", 'return RegionApp(dataclasses.replace(region, version="9.9.9"))'],
            "main.py:7:1: build() must pass its region to RegionApp unchanged",
        ),
        (
            [
                'app.core.api.service.add_json_patch(cdk8s.JsonPatch.add("/spec/a/b", 1))',
                'app.core.api.service.add_json_patch(cdk8s.JsonPatch.add("/spec/type", "NodePort"))',
            ],
            "main.py:6:1: core/api/Service. novacron novacron-api: cannot apply the JsonPatch for /spec/a/b",
        ),
        (
            ['app.core.api.service.add_json_patch(cdk8s.JsonPatch.remove("/metadata/name"))'],
            "main.py:6:1: core/api/Service. novacron novacron-api: not a Kubernetes object",
        ),
    ],
)
def test_error_names_the_file_and_line_and_nothing_is_written(quick, statements, expected):
    (quick.root / "fleet/app/helper.py").write_text("\n{}['a']\n")
    write_app(quick, *statements)
    result = novacron(quick, "synth")
    assert (result.returncode, quick.generated_files()) == (2, {})
    assert f"fleet/app/{expected}" in result.stderr
    assert "Traceback" not in result.stderr


WORKLOADS = (
    "import cdk8s_plus_35 as kplus",
    'config = kplus.ConfigMap(chart, "config", data={"mode": open("mode").read()})',
    'migrate = kplus.Job(chart, "migrate", metadata={"name": "migrate"})',
    'web = kplus.Deployment(chart, "web", metadata={"name": "web"})',
    'migrate.add_container(image="example.com/web:latest")',
    'web.add_container(image="example.com/web:latest", env_from=[kplus.Env.from_config_map(config)])',
    'web.metadata.add_annotation("novacron.io/restart-on-config-change", "true")',
    "web.node.add_dependency(migrate, app.core.api)",
)


@pytest.fixture
def shop(quick):
    """The fleet with two workloads in their own namespace."""
    write_app(quick, *WORKLOADS, 'kplus.Namespace(chart, "namespace", metadata={"name": "shop"})')
    quick.change("fleet/app/main.py", 'namespace="novacron"', 'namespace="shop"')
    (quick.root / "mode").write_text("classic")
    return quick


@pytest.mark.slow
def test_dependency_becomes_a_wave_and_a_changed_config_map_restarts_its_workload(shop):
    web = f"{REGION}/app/shop/Deployment.apps_shop_web.yaml"
    output = novacron_output(shop, "synth", "--all-warnings")
    assert (
        "main.py:9: dependency-not-ordered: Deployment.apps shop/web: shop/web depends on core/api" in output
    )
    assert read(shop, web)["metadata"]["annotations"]["argocd.argoproj.io/sync-wave"] == "1"
    before = read(shop, web)["spec"]["template"]
    (shop.root / "mode").write_text("express")
    novacron_output(shop, "synth")
    assert read(shop, web)["spec"]["template"] != before


@pytest.mark.slow
def test_warnings_are_grouped_and_checks_apply_to_one_chart(shop):
    *warnings, _result = novacron_output(shop, "synth").splitlines()
    assert len(warnings) == 3
    assert re.match(r"warning: \d+ findings: ", warnings[0])
    checks = "checks: {style: error, charts: {shop: {style: ignore}, shpo: {}}}"
    shop.change("fleet/lab.yaml", "defaults:", f"defaults:\n  {checks}")
    output = novacron_output(shop, "synth", "--all-warnings")
    assert re.findall(r"main\.py:\d+: ([a-z-]+):", output) == ["dependency-not-ordered"]
    assert re.search(r"checks\.charts\.shpo: no chart has this name. The charts are: shop", output)


def test_imported_construct_is_found_in_the_root_and_attributed_to_the_users_line(quick):
    package = quick.root / "imports/com/example"
    (package / "_jsii").mkdir(parents=True)
    (package / "__init__.py").write_text(f"import cdk8s\ndef create(chart):\n    {SETTINGS}\n")
    write_app(quick, "from imports.com import example", "example.create(chart)")
    quick.change("fleet/app/main.py", '"novacron"', '"nowhere"')
    assert [(each["cause"]["file"], each["cause"]["line"]) for each in findings(quick)] == [
        ("fleet/app/main.py", 7)
    ]


def test_error_and_finding_in_a_shared_construct_name_its_callers(quick):
    shared = SETTINGS.replace('"s"', "name").replace('"settings"', 'name, "namespace": namespace')
    (quick.root / "fleet/app/company.py").write_text(
        f"import cdk8s\ndef add(chart, name, namespace):\n  {shared}"
    )
    (quick.root / "fleet/app/billing.py").write_text("import company\ndef add(*args): company.add(*args)")
    callers = "(called from fleet/app/billing.py:2, from fleet/app/main.py:8)"
    start = ("import billing", "billing.add(chart, 'a', 'novacron')")

    write_app(quick, *start, "billing.add(chart, 3, 'novacron')")
    assert re.search(rf"company.py:3:1: TypeError.* {re.escape(callers)}", novacron(quick, "synth").stderr)

    write_app(quick, *start, "billing.add(chart, 'b', 'nowhere')")
    assert f"company.py:3:1: metadata.namespace {callers}" in novacron_output(quick, "synth", code=1)


def test_app_without_build_function_is_an_error(quick):
    (quick.root / "fleet/app/main.py").write_text("")
    assert "must define a function build(region)" in novacron(quick, "synth").stderr


def test_app_error_in_another_environment_does_not_block_the_chosen_one(quick):
    text = (quick.root / "fleet/lab.yaml").read_text()
    (quick.root / "fleet/test.yaml").write_text(text.replace(": lab", ": test"))
    write_app(quick, 'print("building")', 'assert region.environment == "lab"')
    (problem,) = json.loads(novacron_output(quick, "synth", "--environment", "lab", "--json", code=2))[
        "unusable"
    ]
    assert (problem["file"], problem["line"]) == ("fleet/app/main.py", 7)
    assert HPA in quick.generated_files()


def test_random_value_is_reported_by_field_without_the_value(quick):
    patch = 'cdk8s.JsonPatch.add("/data", {"a": "b", "id": f"value-{uuid.uuid4()}"})'
    write_app(quick, "import uuid", SETTINGS, f"settings.add_json_patch({patch})")
    (finding,) = findings(quick)
    assert (finding["rule"], finding["field"], finding["cause"]["line"]) == (
        "app-not-deterministic",
        "data.id",
        8,
    )
    assert "value-" not in str(finding)


@pytest.mark.long(seconds=6)
def test_set_order_is_reported_because_the_second_build_has_another_hash_seed(fleet):
    patch = 'cdk8s.JsonPatch.add("/data", dict.fromkeys(set("abcdefghijklmnop"), ""))'
    write_app(fleet, SETTINGS, f"settings.add_json_patch({patch})")
    assert [(each["rule"], each["field"]) for each in findings(fleet)] == [("app-not-deterministic", "data")]


@pytest.mark.long(seconds=15)
def test_init_writes_an_app_whose_test_passes(tmp_path):
    fleet = Repository(root=tmp_path)
    novacron_output(fleet, "init", "--app")
    assert "fleet/app" not in novacron_output(fleet, "synth", "--all-warnings")
    assert [path for path in fleet.generated_files() if "/app/reports/CronJob" in path]
    assert "2 passed" in program_output(sys.executable, "-m", "pytest", "-q", "fleet/app", cwd=tmp_path)


@pytest.mark.slow
def test_init_adds_an_app_to_an_existing_fleet_and_keeps_an_existing_app(fleet):
    novacron_output(fleet, "init", "--app")
    assert sorted(each.name for each in (fleet.root / "fleet").iterdir()) == ["app", "lab.yaml"]
    (fleet.root / "fleet/app/main.py").write_text("mine")
    (fleet.root / "fleet/app/test_app.py").unlink()
    novacron_output(fleet, "init", "--app")
    assert [each.read_text() for each in (fleet.root / "fleet/app").iterdir()] == ["mine"]


@pytest.mark.long(seconds=10)
def test_code_in_the_guide_runs(fleet):
    page = (ROOT / "docs/guides/custom-constructs.md").read_text()
    skeleton, *steps, test, _standalone = re.findall(r"```python\n(.*?)```", page, flags=re.DOTALL)
    body = textwrap.indent("".join(steps), "    ")
    app = fleet.root / "fleet/app"
    (app / "main.py").write_text(skeleton.replace("    return app", f"{body}    return app"))
    (app / "dashboards.yaml").write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: dashboards}}")
    (app / "test_app.py").write_text(test)
    shutil.copytree(EXAMPLE / "fleet/app/cache", app / "cache")
    (fleet.root / "fleet/production.yaml").write_text(standalone_fleet_file("production"))
    path = f"{ROOT / '.novacron/bin'}{os.pathsep}{os.environ['PATH']}"
    assert "1 passed" in program_output(
        sys.executable, "-m", "pytest", "-q", "fleet/app", cwd=fleet.root, PATH=path
    )


@pytest.mark.slow
def test_helm_runs_once_for_equal_values_in_the_namespace_of_the_chart(quick):
    quick.change("fleet/lab.yaml", "  - name: lab-1", "  - name: lab-1\n  - name: lab-2\n  - name: lab-3")
    item = '{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {$(cat "$3")}}'
    script = f'echo "$4 $5" >> calls; echo "{{apiVersion: v1, kind: List, items: [{item}]}}"'
    write_program(quick.root / "helm", script)
    values = '{"size": "large" if region.name == "lab-3" else "small"}'
    write_app(quick, f'cdk8s.Helm(chart, "a", chart="c", helm_executable="./helm", values={values})')
    novacron_output(quick, "synth")
    # Two distinct sets of values, in each of the two builds.
    assert (quick.root / "calls").read_text() == "--namespace novacron\n" * 4
    files = (f"generated/lab/lab-{number}/app/shop/ConfigMap_novacron_a.yaml" for number in (1, 2, 3))
    assert [read(quick, each)["data"]["size"] for each in files] == ["small", "small", "large"]


@pytest.mark.slow
def test_diff_names_the_line_of_a_patch_without_running_the_app(quick):
    novacron_output(quick, "synth")
    for argv in (("init", "-qb", "main"), ("add", "."), ("commit", "-qm", "start")):
        git(quick.root, *argv)
    patch = 'app.core.api.autoscaler.add_json_patch(cdk8s.JsonPatch.replace("/spec/maxReplicas", 7))'
    write_app(quick, 'open("ran", "w").close()', patch, SETTINGS)
    novacron_output(quick, "synth")
    (quick.root / "ran").unlink()
    output = novacron_output(quick, "diff")
    assert "fleet/app/main.py:7" in output
    assert not (quick.root / "ran").exists()


@pytest.mark.slow
def test_warning_about_self_signed_agents_follows_the_generated_objects(quick):
    second = "  - name: lab-2\n    network: {dwcpEndpoint: 'dwcp.lab-2.example:8888'}\n  - name: lab-1"
    quick.change("fleet/lab.yaml", "  - name: lab-1", second)
    assert "reject each other's certificates" in novacron_output(quick, "synth")
    patch = 'cdk8s.JsonPatch.remove("/metadata/annotations/novacron.io~1issue-certificate")'
    write_app(quick, f'app.dwcp.dwcp.object("DaemonSet").add_json_patch({patch})')
    assert "reject each other's certificates" not in novacron_output(quick, "synth", "--all-warnings")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("removal", "is_suggested"),
    [
        ("[app.node.try_remove_child(layer.node.id) for layer in app.layers]", True),
        ("app.core.api.node.try_remove_child(app.core.api.service_account.node.id)", False),
    ],
)
def test_only_an_app_that_removes_the_core_layer_is_told_about_runtime_false(quick, removal, is_suggested):
    write_app(quick, removal)
    messages = [finding["message"] for finding in findings(quick)]
    assert {"set runtime: false" in message for message in messages} == {is_suggested}


def test_package_without_an_init_file_is_unloaded_with_the_app(tmp_path):
    (tmp_path / "imports/com").mkdir(parents=True)
    (tmp_path / "fleet/app").mkdir(parents=True)
    (tmp_path / "fleet/app/main.py").write_text("import imports.com\nbuild = print\n")
    with user_app(tmp_path):
        assert "imports.com" in sys.modules
    assert not {"imports", "imports.com"} & sys.modules.keys()


def warnings(fleet):
    return json.loads(novacron(fleet, "synth", "--json", "--all-warnings").stdout)["warnings"]


def write_defaults(fleet, defaults):
    text = f"environment: lab\nversion: 3.7.0\nregions: [{{name: lab-1}}]\ndefaults: {defaults}\n"
    (fleet.root / "fleet/lab.yaml").write_text(text)


@pytest.mark.slow
def test_empty_construct_is_among_the_warnings_of_every_run(quick):
    write_app(quick, "from charts_py import Drill", 'Drill(chart, "drill", region=region)')
    for _ in range(2):
        (warning,) = (each for each in warnings(quick) if "has no objects: lab/lab-1" in each)
        assert warning.startswith("fleet/app/main.py:7: Drill shop/drill ")


@pytest.mark.slow
def test_values_get_a_warning_until_the_fleet_has_an_app(quick):
    write_defaults(quick, "{values: {size: 1}}")
    assert any(
        "lab.yaml:4:12: defaults.values: this setting has no effect" in each for each in warnings(quick)
    )

    write_app(quick)
    assert not any("defaults.values" in each for each in warnings(quick))


@pytest.mark.slow
def test_finding_about_a_variable_names_its_entry_in_pods(quick):
    write_defaults(quick, "{pods: {env: {TOKEN: hunter2secret}, api: {env: {TOKEN: hunter3secret}}}}")
    paths = {finding["cause"]["path"] for finding in findings(quick)}
    assert paths == {"defaults.pods.env.TOKEN", "defaults.pods.api.env.TOKEN"}


FAST_TIMEOUTS = """
const processes = require('child_process');
const { spawnSync } = processes;
processes.spawnSync = (program, args, options) =>
  spawnSync(program, args, { ...options, timeout: options?.timeout && options.timeout / 1000 });
"""


@pytest.mark.slow
def test_helm_that_hangs_fails_at_its_line(fleet, monkeypatch):
    (fleet.root / "fast.cjs").write_text(FAST_TIMEOUTS)
    monkeypatch.setenv("NODE_OPTIONS", f"--require={fleet.root / 'fast.cjs'}")
    write_program(fleet.root / "helm", "exec sleep 20")
    write_app(fleet, 'cdk8s.Helm(chart, "a", chart="c", helm_executable="./helm")')

    result = run_program(sys.executable, "-m", "charts_py", cwd=fleet.root)
    assert result.returncode == 2
    assert re.search(r"main\.py:6:.* helm did not finish within 300 seconds", result.stderr)
