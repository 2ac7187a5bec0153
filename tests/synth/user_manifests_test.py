"""`novacron synth` with a team's own manifests, from the files on disk to the generated output."""

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

from charts_py.cli import main

HUB = "argocd: {mode: hub, repoURL: 'https://git.example.com/fleet.git'}\n"
SHOP = """
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {team: shop}}
spec:
  selector: {matchLabels: {team: shop}}
  template:
    metadata: {labels: {team: shop}}
    spec:
      containers: [{name: web, image: "registry.example.com/web:1"}]
"""
APPLICATION = """
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: grafana, creationTimestamp: null}
spec:
  project: default
  info: null
  destination: {name: in-cluster, namespace: null}
  source:
    repoURL: https://charts.example.com
    helm: {valuesObject: {securityContext: {runAsUser: null}, probe: null}}
"""
SOPS_SECRET = """
apiVersion: v1
kind: Secret
metadata: {name: db, namespace: novacron}
stringData: {password: "ENC[AES256_GCM,data:Zm9v,iv:YmFy,tag:YmF6,type:str]"}
data: {token: "ENC[AES256_GCM,data:Zm9v,iv:YmFy,tag:YmF6,type:str]"}
sops: {mac: "ENC[AES256_GCM,data:YmFy,iv:YmFy,tag:YmF6,type:str]", version: 3.9.0}
"""
WIDGET_CRD = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
  - name: v1
    served: true
    schema: {openAPIV3Schema: {type: object, properties: {size: {type: integer}}}}
"""


@dataclass
class Project:
    root: Path
    capsys: pytest.CaptureFixture[str]

    def write(self, path: str, text: str) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def synth(self, settings: str = "", *, code: int = 0) -> Any:
        self.write(
            "fleet/lab.yaml", f"environment: lab\nversion: 3.7.0\nregions: [{{name: one}}]\n{settings}"
        )
        exit_code = main(["synth", "--json", "--root", str(self.root)])
        output = self.capsys.readouterr().out
        assert exit_code == code, output
        return json.loads(output)

    def generated(self, pattern: str) -> Any:
        (file,) = (each for top in ("generated", "argocd") for each in (self.root / top).rglob(pattern))
        return yaml.safe_load(file.read_text())


@pytest.fixture
def project(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Project:
    project = Project(tmp_path, capsys)
    project.write("fleet/manifests/lab/shop/.novacron.yaml", "namespace: shop\n")
    project.write("fleet/manifests/lab/shop/shop.yaml", SHOP)
    return project


def rules(outcome: Any) -> set[str]:
    return {finding["rule"] for finding in outcome["findings"]}


def test_style_findings_are_warnings_that_waivers_and_checks_silence(project: Project) -> None:
    outcome = project.synth(
        "defaults: {labels: {team: platform}, checks: {rules: {requests-missing: ignore}}}\nwaivers:\n"
        + "".join(
            f"- {{rule: {rule}, object: Deployment.apps shop/web, reason: legacy, expires: '2999-01-01'}}\n"
            for rule in ("requests-missing", "memory-limit-missing")
        )
    )
    warnings = "\n".join(outcome["warnings"])
    assert "shop/shop.yaml:4: liveness-probe-missing: Deployment.apps shop/web" in warnings
    assert "requests-missing" not in warnings
    assert "memory-limit-missing" not in warnings
    assert project.generated("Deployment.apps_shop_web.yaml")["metadata"]["labels"] == {"team": "shop"}


def test_style_error_blocks_the_run(project: Project) -> None:
    assert "requests-missing" in rules(project.synth("defaults: {checks: {style: error}}", code=1))
    assert not (project.root / "generated").exists()


def test_object_that_a_cluster_rejects_is_an_error_even_if_style_is_ignored(project: Project) -> None:
    project.write(
        "fleet/manifests/lab/shop/shop.yaml", SHOP.replace("matchLabels: {team", "matchLabels: {app")
    )
    assert rules(project.synth("defaults: {checks: {style: ignore}}", code=1)) == {
        "workload-selector-mismatch"
    }


def test_null_is_kept_in_helm_values_and_dropped_from_typed_fields(project: Project) -> None:
    project.write("fleet/manifests/lab/shop/grafana.yaml", APPLICATION)
    values = {"securityContext": {"runAsUser": None}}
    add_ons = {"metricsServer": {"values": {"metrics-server": values}}}
    checks = {"rules": {"argo-application-not-read": "ignore"}}
    defaults = {"labels": {"team": "platform"}, "addOns": add_ons, "checks": checks}
    project.synth(f"{HUB}defaults: {json.dumps(defaults)}")
    spec = project.generated("Application.argoproj.io_shop_grafana.yaml")["spec"]
    assert spec["source"]["helm"]["valuesObject"] == {**values, "probe": None}
    assert spec["destination"] == {"name": "in-cluster"}
    assert "info" not in spec
    files = (project.root / "argocd/applicationsets/add-ons").rglob("*.yaml")
    documents = (each for file in files for each in yaml.safe_load_all(file.read_text()))
    (add_on,) = (each for each in documents if each["metadata"]["name"].endswith("metrics-server"))
    assert add_on["spec"]["source"]["helm"]["parameters"] == [
        {"name": "securityContext.runAsUser", "value": "null"}
    ]


def test_patch_can_name_a_namespace_and_an_ambiguous_one_warns(project: Project) -> None:
    for namespace in ("shop", "novacron"):
        manifest = f"{{apiVersion: v1, kind: ConfigMap, metadata: {{name: conf, namespace: {namespace}}}}}"
        project.write(f"fleet/manifests/lab/{namespace}.yaml", manifest)
    outcome = project.synth(
        "defaults:\n  patches:\n    ConfigMap/shop/conf: {data: {db: shop}}\n"
        "    ConfigMap/conf: {data: {db: any}}\n"
    )
    assert project.generated("ConfigMap_shop_conf.yaml")["data"] == {"db": "shop"}
    assert project.generated("ConfigMap_novacron_conf.yaml")["data"] == {"db": "any"}
    (warning,) = (each for each in outcome["warnings"] if "patch-matches-several" in each)
    assert "lab.yaml:7: " in warning
    assert "ConfigMap novacron/conf, ConfigMap shop/conf" in warning


def test_credentials_are_reported_without_being_written_or_printed(project: Project) -> None:
    project.write("fleet/manifests/lab/shop/x.yaml", APPLICATION.replace("probe: null", "apiKey: hunter2"))
    outcome = project.synth(
        HUB.replace("https://", "https://bot:hunter2@")
        + "defaults: {addOns: {metricsServer: {values: {metrics-server: {adminPassword: hunter2}}}}}",
        code=1,
    )
    assert {(each["rule"], each["cause"]["path"]) for each in outcome["findings"]} == {
        ("argo-application-not-read", "metadata"),
        ("argo-credential-in-plain-text", "argocd.repoURL"),
        ("argo-credential-in-plain-text", "defaults.addOns"),
        ("credential-in-helm-values", "spec.source.helm.valuesObject.apiKey"),
    }
    assert "hunter2" not in json.dumps(outcome)
    assert not (project.root / "argocd").exists()


def test_sops_secret_is_written_unchanged_unless_argo_cd_would_have_to_decrypt_it(project: Project) -> None:
    project.write("fleet/manifests/lab/db.yaml", SOPS_SECRET)
    project.synth("defaults: {labels: {team: platform}}")
    assert project.generated("Secret_novacron_db.yaml") == yaml.safe_load(SOPS_SECRET)
    project.write(
        "fleet/manifests/lab/db.yaml", SOPS_SECRET.replace("stringData: {", "stringData: {pin: ab, ")
    )
    outcome = project.synth(HUB, code=1)
    assert rules(outcome) == {"argo-sops-not-decrypted", "secret-in-plain-text"}
    assert "unencrypted values for pin." in outcome["findings"][1]["message"]


def test_crd_in_schemas_validates_its_kind_and_is_not_deployed(project: Project) -> None:
    widget = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: w}, size: 3}"
    project.write("schemas/install.yaml", f"{SHOP}---{WIDGET_CRD}")
    project.write("fleet/manifests/lab/shop/widget.yaml", widget)
    created = project.synth()["created"]
    assert [Path(path).name for path in created if "idget" in path] == ["Widget.example.com_shop_w.yaml"]
    project.write("fleet/manifests/lab/shop/widget.yaml", widget.replace("3", "large"))
    (finding,) = project.synth(code=1)["findings"]
    assert (finding["rule"], finding["field"]) == ("schema", "size")


APP = """
import pathlib
import cdk8s
from charts_py import RegionApp

def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "shop", namespace="shop")
    cdk8s.Include(chart, "objects", url=str(pathlib.Path(__file__).with_name("objects.yaml")))
    return app
"""
HOOK = """
apiVersion: batch/v1
kind: Job
metadata:
  generateName: migrate-
  annotations: {argocd.argoproj.io/hook: PreSync, argocd.argoproj.io/hook-delete-policy: HookSucceeded}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: migrate, image: "example.com/m:1"}]}}}
"""


@pytest.mark.long(seconds=15)
def test_objects_of_an_app_follow_the_same_rules(project: Project) -> None:
    widget = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: w}, size: 3}"
    objects = "\n---\n".join([SHOP, APPLICATION, HOOK, widget])
    project.write("fleet/manifests/lab/shop/shop.yaml", "")
    project.write("schemas/widget.yaml", WIDGET_CRD.replace("Namespaced", "Cluster"))
    project.write("fleet/app/main.py", APP)
    project.write("fleet/app/objects.yaml", objects)
    outcome = project.synth(
        f"{HUB}defaults: {{labels: {{team: platform, cost: a}}, "
        "checks: {rules: {argo-application-not-read: ignore}}, "
        "patches: {Deployment/shop/web: {spec: {replicas: 2}}}}"
    )
    assert any(each.startswith("fleet/app/main.py:9: requests-missing") for each in outcome["warnings"])
    web = project.generated("Deployment.apps_shop_web.yaml")
    assert (web["metadata"]["labels"], web["spec"]["replicas"]) == ({"team": "shop", "cost": "a"}, 2)
    source = project.generated("Application.argoproj.io_shop_grafana.yaml")["spec"]["source"]
    assert source["helm"]["valuesObject"] == {"securityContext": {"runAsUser": None}, "probe": None}
    assert "namespace" not in project.generated("Widget.example.com_*")["metadata"]
    hook = project.generated("Job.batch_shop_migrate-presync.yaml")["metadata"]
    assert hook["annotations"]["argocd.argoproj.io/hook-delete-policy"] == "HookSucceeded,BeforeHookCreation"

    project.write("fleet/app/objects.yaml", objects.replace("probe: null", "apiKey: hunter2"))
    outcome = project.synth("defaults: {checks: {rules: {requests-missing: error}}}", code=1)
    assert rules(outcome) == {"requests-missing", "credential-in-helm-values"}
