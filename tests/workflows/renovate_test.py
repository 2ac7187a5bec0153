"""The real Renovate extracts a fleet's dependencies, and looks up updates in a registry on loopback."""

import json
import os
import re
import shutil
import subprocess

import pytest
import yaml

from charts_py.contract.third_party import JAEGER, POSTGRESQL, REDIS
from charts_py.resources.prerequisites.add_ons import ADD_ONS
from tests.fakes.source_server import serve_sources
from tests.fakes.version_registry import digest_of, serve_versions
from tests.in_process_cli import novacron_output
from tests.repository import ROOT, Repository, git

pytestmark = [pytest.mark.needs("renovate"), pytest.mark.long(seconds=20)]

CHARTS = {add_on.key: add_on.charts[0] for add_on in ADD_ONS if add_on.charts}
MIRROR = "https://charts.example.com"
KEDA = {"chart": "keda", "repository": MIRROR, "version": "2.20.2"}
COMMIT = "c0ffee12" * 5
FLEET = f"""\
regions:
  - {{name: one, addOns: {{istio: {{version: 1.29.0, repository: "{MIRROR}"}}, velero: {{managed: false}}}}}}
  - {{name: two, addOns: {{keda: {{version: 2.19.0}}}}}}
defaults:
  # image: registry.example.com/comment:1.0
  postgresql:
    image: registry.example.com:5000/postgresql:17.6-standard@sha256:{"0" * 64}
  redis: {{image: "registry.example.com/redis:v8.2.1"}}
  addOns: {json.dumps({key: {"version": "1.2.3"} for key in CHARTS} | {"keda": KEDA})}
"""
FILES = {
    "requirements.txt": f"novacron @ git+https://git.example.com/novacron.git@{COMMIT}\n",
    "fleet/staging.yaml": FLEET,
    "fleet/production.yaml": FLEET,
    "fleet/images/shop/staging.yaml": "web:\n  image: registry.example.com/web:1.5.0\n",
    "fleet/images/shop/production.yaml": "web:\n  image: registry.example.com/web:1.4.0\n",
    "fleet/manifests/staging/a.yaml": "apiVersion: v1\nkind: Pod\nspec:\n  containers:\n  - image: job:2.0\n",
    "fleet/app/main.py": f"""
cdk8s.Helm(chart, "unpinned", chart="unpinned", repo="{MIRROR}")
cdk8s.Helm(
    cdk8s.Chart(app, "a"), "cache", version="3.0.0", values=dict(version="9"), repo="{MIRROR}", chart="cache"
)
cdk8s.Helm(chart, "queue", chart='oci://registry.example.com/queue', version='4.0.0')
deployment.add_container(image="registry.example.com/proxy:5.0")
""",
}


def run_renovate(top, phase, **variables):
    """Run Renovate up to a phase, and return its log entries."""
    environment = {"PATH": os.environ["PATH"], "HOME": str(top.parent), "LOG_FORMAT": "json", **variables}
    command = ["renovate", "--platform=local", f"--dry-run={phase}", f"--base-dir={top.parent / 'renovate'}"]
    result = subprocess.run(command, cwd=top, env=environment, capture_output=True, text=True, timeout=300)
    assert '"deps"' in result.stdout, result.stdout + result.stderr
    return [json.loads(line) for line in result.stdout.splitlines() if line.startswith("{")]


def dependencies_in(log):
    """Return the dependencies that Renovate does not skip, by file."""
    messages = ("Extracted dependencies", "packageFiles with updates")
    (entry,) = (each for each in log if each["msg"] in messages)

    dependencies = {}
    for files in (entry.get("packageFiles") or entry["config"]).values():
        for file in files:
            usable = [
                each for each in file["deps"] if each.get("skipReason") in (None, "github-token-required")
            ]
            dependencies.setdefault(file["packageFile"], []).extend(usable)
    return dependencies


@pytest.mark.parametrize(
    ("prefix", "ci", "pipeline"),
    [("", "github", ".github/workflows/novacron.yaml"), ("infra/a fleet/", "gitlab", ".gitlab/novacron.yml")],
)
def test_renovate_finds_every_version_of_staging_and_none_of_production(tmp_path, prefix, ci, pipeline):
    top = tmp_path / "repository"
    git(tmp_path, "init", top.name)
    novacron_output(Repository(root=top), "init", prefix or ".", "--ci", ci)
    novacron_output(Repository(root=top / prefix), "synth")
    for name, text in FILES.items():
        (top / prefix / name).parent.mkdir(parents=True, exist_ok=True)
        (top / prefix / name).write_text(text)
    git(top, "add", "--all")
    extracted = dependencies_in(run_renovate(top, "extract"))
    dependencies = {path.removeprefix(prefix): found for path, found in extracted.items()}

    def versions(path):
        return {(each["depName"].rpartition("/")[2], each["currentValue"]) for each in dependencies[path]}

    assert dependencies.keys() == {pipeline, *(name for name in FILES if "production" not in name)}
    (novacron,) = dependencies["requirements.txt"]
    assert (novacron["packageName"], novacron["currentDigest"]) == (
        "https://git.example.com/novacron.git",
        COMMIT,
    )
    assert {name for name, _ in versions(pipeline)} >= {"helm", "kustomize", "python"}
    assert versions("fleet/app/main.py") == {("cache", "3.0.0"), ("queue", "4.0.0"), ("proxy", "5.0")}
    assert versions("fleet/images/shop/staging.yaml") == {("web", "1.5.0")}
    assert ("job", "2.0") in versions("fleet/manifests/staging/a.yaml")
    assert versions("fleet/staging.yaml") == {
        *((key, "1.2.3") for key in CHARTS),
        ("istio", "1.29.0"),
        ("keda", "2.19.0"),
        ("keda", "2.20.2"),
        ("postgresql", "17.6-standard"),
        ("redis", "v8.2.1"),
    }
    for each in dependencies["fleet/staging.yaml"]:
        if chart := CHARTS.get(each["depName"]):
            repository = MIRROR if each["currentValue"] == "1.29.0" else chart.repository
            assert (each["packageName"], each["registryUrls"][0].rstrip("/")) == (
                chart.name,
                repository.rstrip("/"),
            )


def look_up(top, file, versions, level="debug"):
    """Return the log of a lookup for one file, with every registry redirected to loopback."""
    with serve_versions(versions) as registry:
        config = json.loads((top / "renovate.json").read_text())
        config["includePaths"] = [file]
        config["packageRules"] += [
            {"matchDatasources": ["helm", "docker"], "registryUrls": [registry.url]},
            {"matchDatasources": ["docker"], "overridePackageName": "local/{{packageName}}"},
        ]
        (top / "renovate.json").write_text(json.dumps(config))
        git(top, "add", "--all")

        proxy = {"http_proxy": registry.url, "https_proxy": registry.url, "no_proxy": "127.0.0.1"}
        log = run_renovate(top, "lookup", LOG_LEVEL=level, **proxy)
    assert registry.refused == []
    return log


def increment(version, position):
    """Add one to a number in the version."""
    number = list(re.finditer(r"\d+", version))[position]
    return f"{version[: number.start()]}{int(number[0]) + 1}{version[number.end() :]}"


def initialized(tmp_path):
    top = tmp_path / "repository"
    git(tmp_path, "init", top.name)
    novacron_output(Repository(root=top), "init", "--environment", "production")
    return top


@pytest.mark.parametrize("mirrored", [False, True], ids=["public", "mirrored-on-one-line"])
def test_renovate_proposes_an_update_for_everything_that_pin_writes(tmp_path, mirrored):
    top = initialized(tmp_path)
    file = "fleet/production.yaml"
    fleet = yaml.safe_load((ROOT / file).read_text())
    shutil.copy(ROOT / "fleet/_all.yaml", top / "fleet")
    del fleet["argocd"]["after"]  # This repository has no staging.
    if mirrored:
        fleet["images"] = {"registry": "mirror.example", "others": "registry"}
        for key in CHARTS:
            fleet["defaults"]["addOns"].setdefault(key, {})["repository"] = "oci://mirror.example/charts/"
    (top / file).write_text(json.dumps(fleet) if mirrored else yaml.safe_dump(fleet))
    pinned = json.loads(novacron_output(Repository(root=top), "release", "--pin", "--json"))

    versions, expected = {}, {}
    for key, chart in CHARTS.items():
        newer = increment(chart.version, 2)
        name = f"local/mirror.example/charts/{chart.name}" if mirrored else chart.name
        versions[name] = [chart.version, newer, f"{increment(newer, 2)}-rc.1"]
        expected[key] = {(newer.removeprefix("v"), None)}
    for image in (POSTGRESQL, REDIS, JAEGER):
        name, tag = image.partition("@")[0].split(":")
        if mirrored:
            name = f"mirror.example/{name.partition('/')[2]}"
        # The third number in PostgreSQL's tag is the build time, so the mirror offers a rebuild.
        rebuilt = increment(tag, 2)
        offers = [rebuilt if mirrored else increment(rebuilt, 1), increment(rebuilt, 0)]
        other_variant = increment(offers[0], 1).removesuffix("-trixie") + "-bookworm"
        versions[f"local/{name}"] = [tag, *offers, other_variant]
        expected[name] = {(offer, digest_of(offer) if "@" in image else None) for offer in offers}

    proposed = {}
    for dependency in dependencies_in(look_up(top, file, versions))[file]:
        updates = [each for each in dependency["updates"] if each["updateType"] != "digest"]
        proposed[dependency["depName"]] = {(each["newValue"], each.get("newDigest")) for each in updates}
    assert proposed == expected
    assert len(proposed) == len(pinned["changes"]), pinned


def test_new_commit_of_novacron_waits_for_approval(tmp_path):
    top = initialized(tmp_path)
    with serve_sources(tmp_path / "served") as server:
        old = server.add_commit("novacron", {"README.md": "old"})
        new = server.add_commit("novacron", {"README.md": "new"})
        (top / "requirements.txt").write_text(f"novacron @ git+{server.url}/novacron@{old}\n")
        log = look_up(top, "requirements.txt", {}, level="trace")

    (branch,) = (entry["config"] for entry in log if entry["msg"] == "generateBranchConfig")
    assert [(each["newDigest"], each["dependencyDashboardApproval"]) for each in branch] == [(new, True)]
