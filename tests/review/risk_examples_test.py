"""Every risk ID and every rule has an example that triggers it.

`risk_examples/<id>.yaml` has the files of the Application `shop` under `before`, and the edited files under
`after`, where null deletes a file. The Application itself is `../application.yaml`. Further examples
of the same ID are named `<id>.<case>.yaml`.
"""

import ast
import inspect
from pathlib import Path

import pytest
import yaml

import charts_py
from charts_py.contract.risks import RiskRule
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.renderers.conftest import cache_directory, tools
from charts_py.review.fleet.files import review_files
from charts_py.review.rule_registry import Event, Rule, load_rule_modules, rules_for
from tests.argocd_repository.manifests import ManifestRepository, application
from tests.fakes.exposed_fleet import expose_service, widen_the_host_of_an_overridden_team
from tests.fakes.granted_fleet import forget_access, remove_access, roll_back_without_access
from tests.fakes.manifest_changes import CASES, ROOT, lookup, reported_risks
from tests.fakes.reviewed_change import manifest, ratings, workload
from tests.fakes.risky_changes import RISKY, verdict
from tests.fakes.routes import ingress
from tests.review.overridden_fleet import (
    hold_a_region,
    release_a_rolled_back_image,
    remove_the_approval,
    remove_the_soak,
)
from tests.review.small_fleet import SmallFleet, risks
from tests.review.upgrade_examples import istio_upgrade, list_an_add_on

__all__ = ["cache_directory", "tools"]

EXAMPLES = {path.stem: path for path in sorted(Path(__file__).with_name("risk_examples").glob("*.yaml"))}


def in_application(files):
    return {f"out/shop/{name}": content for name, content in files.items()}


def risk_id(example_name):
    return example_name.partition(".")[0]


def needs_renderer(example):
    return bool({"Chart.yaml", "kustomization.yaml"} & example["before"].keys())


def example_risks(example, root):
    before = {"out/application.yaml": application(), **in_application(example["before"])}
    report = ManifestRepository(root).diff(before, in_application(example["after"]))

    reported = {risk["rule"] for owner in (report, *report["verdicts"]) for risk in owner["risks"]}
    if report["not_evaluated"]:
        reported.add("not-evaluated")
    return reported


@pytest.mark.slow
@pytest.mark.parametrize("name", EXAMPLES)
def test_example_triggers_its_risk(name, tmp_path, request):
    example = yaml.safe_load(EXAMPLES[name].read_text())
    if needs_renderer(example):
        request.getfixturevalue("tools")
    assert risk_id(name) in example_risks(example, tmp_path)


def move_to_another_layer(_):
    service = manifest("Service", "web")
    return ratings({"lab/one/core": [service]}, {"lab/one/app": [service]})


def release_to_production_first(_):
    old, new = (workload("web", f"containers: [{{name: web, image: 'web:{tag}'}}]") for tag in ("1.0", "1.1"))
    before = {"staging/one/app": [old], "production/one/app": [old]}
    return ratings(before, {**before, "production/one/app": [new]})


def edit_without_synth(root):
    fleet = SmallFleet.create(root, shop=[manifest("ConfigMap", "old")])
    fleet.write({"fleet/manifests/lab/shop/objects.yaml": [manifest("ConfigMap", "new")]})
    return risks(fleet.report(code=1))


def read_api_tokens_from_a_store(_):
    tokens = manifest("ExternalSecret.external-secrets.io", "novacron-api-tokens", namespace="novacron")
    return ratings([], [tokens])


def narrow_a_generated_project(_):
    (path,) = ROOT.glob("argocd/applicationsets/core/AppProject.*_novacron-core.yaml")
    old = path.read_bytes()
    new = old.replace(b"kind: Deployment", b"kind: ReplicaSet")
    (project,) = review_files([ChangedFile(path=path.relative_to(ROOT).as_posix(), old=old, new=new)], lookup)
    return {f"{risk.severity.name.lower()} {risk.rule}" for risk in project.risks}


def change_the_storage_class_of_prometheus(_):
    def add_on(storage_class):
        storage = {"volumeClaimTemplate": {"spec": {"storageClassName": storage_class}}}
        helm = {"valuesObject": {"prometheus": {"prometheusSpec": {"storageSpec": storage}}}}
        return manifest("Application.argoproj.io", "prometheus", {"spec": {"source": {"helm": helm}}})

    return ratings([add_on("slow")], [add_on("fast")])


def join_the_mesh(_):
    old, new = workload("novacron-api"), workload("novacron-api")
    new["spec"]["template"]["metadata"]["labels"]["sidecar.istio.io/inject"] = "true"
    return ratings({"lab/one/core": [old]}, {"lab/one/core": [new]})


def restrict_the_redis_users(_):
    def redis(rules):
        spec = {"sidecars": [{"name": "users", "command": [f"acl setuser shop_app {rules}"]}]}
        return {
            "lab/one/core": [manifest("RedisCluster.redis.redis.opstreelabs.in", "redis", {"spec": spec})]
        }

    return ratings(redis("+@all"), redis("+@string -client|tracking"))


def serve_the_host_of_another_team(root):
    fleet = SmallFleet.create(root, payments=[ingress(namespace="payments")])
    fleet.set_objects(shop=[ingress()])
    return risks(fleet.report(code=1))


FLEET_EXAMPLES = {
    "access-kept": lambda root: risks(remove_access(root).report()),
    "access-missing": lambda root: risks(roll_back_without_access(root).report()),
    "access-revoked": lambda root: risks(forget_access(root).report()),
    "access-revoked.redis": restrict_the_redis_users,
    "add-on-installed": lambda root: risks(list_an_add_on(root)),
    "application-changed": move_to_another_layer,
    "data-deleted": read_api_tokens_from_a_store,
    "image-not-promoted": release_to_production_first,
    "image-rolled-back": lambda root: risks(release_a_rolled_back_image(root)),
    "kubernetes-unsupported": lambda root: risks(istio_upgrade(root, kubernetes="1.40")),
    "sidecars-outdated": lambda root: risks(istio_upgrade(root, istio="1.30.9")),
    "manifests-outdated": edit_without_synth,
    "record-dropped": narrow_a_generated_project,
    "region-overridden": lambda root: risks(hold_a_region(root)),
    "setting-not-applied": change_the_storage_class_of_prometheus,
    "setting-not-applied.mesh": join_the_mesh,
    "route-shared": serve_the_host_of_another_team,
    "service-exposed": lambda root: risks(expose_service(root).report()),
    "service-exposed.fallback": lambda root: risks(widen_the_host_of_an_overridden_team(root).report()),
    "gate-removed": lambda root: risks(remove_the_approval(root)),
    "rollout-weakened": lambda root: risks(remove_the_soak(root)),
}


@pytest.mark.slow
@pytest.mark.parametrize("rule", FLEET_EXAMPLES)
def test_fleet_example_triggers_its_risk(rule, tmp_path):
    assert risk_id(rule) in {rating.split()[1] for rating in FLEET_EXAMPLES[rule](tmp_path)}


def test_every_risk_id_has_an_example():
    covered = {*CASES, *map(risk_id, EXAMPLES), *map(risk_id, FLEET_EXAMPLES), *(rule for rule, *_ in RISKY)}
    assert covered == set(RiskRule)


def review_all_examples(new_directory):
    for _, kind, old, new in RISKY:
        verdict(kind, old, new)
    for kind, name, path, bad, _, *before in CASES.values():
        reported_risks(kind, name, path, bad, *before)
    for fleet_example in FLEET_EXAMPLES.values():
        fleet_example(new_directory())
    for path in EXAMPLES.values():
        example = yaml.safe_load(path.read_text())
        if not needs_renderer(example):
            example_risks(example, new_directory())


@pytest.mark.slow
def test_every_rule_is_triggered_by_an_example(tmp_path_factory, monkeypatch):
    """Several rules can report one ID, so the example of that ID does not prove that each of them works."""
    untriggered = {rule.detect for event in Event for rule in rules_for(event)}
    run = Rule.run

    def run_and_record(rule, review, cluster):
        for risk in run(rule, review, cluster):
            untriggered.discard(rule.detect)
            yield risk

    monkeypatch.setattr(Rule, "run", run_and_record)
    review_all_examples(lambda: tmp_path_factory.mktemp("example"))

    assert not sorted(detect.__name__ for detect in untriggered), "add an example for each of these rules"


def names_used_by_rules_and_their_callers():
    """Return the names that code refers to. A mention in a comment or a docstring does not count."""
    names = set()
    for path in Path(charts_py.__file__).parent.rglob("*.py"):
        source = path.read_text()
        can_call_rules = path.match("review/rules/*") or "charts_py.review.rules" in source
        if not can_call_rules or path.stem.endswith("_test"):
            continue
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.Name):
                names.add(node.id)
            elif isinstance(node, ast.Attribute):
                names.add(node.attr)
    return names


def test_every_function_in_a_rule_module_is_a_rule_or_is_used():
    running = {rule.detect.__name__ for event in Event for rule in rules_for(event)}
    running |= names_used_by_rules_and_their_callers()
    for module in load_rule_modules():
        for node in ast.parse(inspect.getsource(module)).body:
            if isinstance(node, ast.FunctionDef):
                assert node.name in running, f"{node.name} never runs; see review/rule_registry.py"
