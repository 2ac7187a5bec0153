"""Build the Renovate configuration of a fleet. Its patterns use only what Renovate's RE2 engine supports."""

from __future__ import annotations

import itertools
import json
import re
import shlex
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from charts_py.contract.distributions import REINSTALL, WRITE_LOCK
from charts_py.contract.repository import ALL_ENVIRONMENTS
from charts_py.contract.text_encoding import decode
from charts_py.inputs.requirements import CONSTRAINTS
from charts_py.resources.prerequisites.add_ons import ADD_ONS
from charts_py.starter.pipelines import slug

CONFIG: Final = "renovate.json"
PRESET: Final = "renovate-novacron.json"

_CONFIG_PATTERNS: Final = ("renovate.json*", ".git[hl][ua]b/renovate.json*", ".renovaterc*")
_IMAGE: Final = (
    r"""(?<depName>[\w.:/-]+):(?<currentValue>\w[\w.-]*)(?:@(?<currentDigest>sha256:[0-9a-f]+))?"""
)
_TIMESTAMPED_TAG: Final = r"^(?<major>\d+)\.(?<minor>\d+)-(?<patch>\d{12})-(?<compatibility>.+)$"
_OTHER_ARGUMENTS: Final = r"(?:[^()]|\([^()]*\))*?"

_Json = dict[str, Any]


@dataclass(frozen=True, kw_only=True)
class _Fleet:
    folder: str
    environment: str
    """The environment that gets updates first."""

    def files(self, pattern: str) -> list[str]:
        """Return Renovate's filter for a regular expression that is relative to the fleet."""
        prefix = "" if self.folder == "." else re.sub(r"[][.^$*+?(){}|\\]", r"\\\g<0>", f"{self.folder}/")
        return [f"/^{prefix}{pattern}$/"]

    @property
    def settings_files(self) -> list[str]:
        return self.files(rf"fleet/({self.environment}|{ALL_ENVIRONMENTS})\.yaml")


def first_environment(environments: Collection[str]) -> str:
    """Prefer staging, and avoid production."""
    return min(environments, key=lambda name: (not name.startswith("stag"), name.startswith("prod"), name))


def config_path(git_root: Path, root: Path, folder: str) -> Path:
    """Return where the configuration belongs. Renovate reads only one, so any further one is a preset."""
    existing = [path for pattern in _CONFIG_PATTERNS for path in git_root.glob(pattern)]
    for path in existing:
        if json.dumps(_description(folder)) in decode(path.read_bytes(), "replace"):
            return path
    return root / PRESET if existing or (root / PRESET).exists() else git_root / CONFIG


def config(folder: str, environment: str) -> str:
    fleet = _Fleet(folder=folder, environment=environment)
    settings = {
        "$schema": "https://docs.renovatebot.com/renovate-schema.json",
        "description": _description(folder),
        "dependencyDashboard": True,
        "gitlabci": {"managerFilePatterns": [".gitlab/novacron*.yml"]},
        "kubernetes": {"managerFilePatterns": fleet.files(r"fleet/manifests/.+\.ya?ml")},
        "helm-values": {"managerFilePatterns": fleet.files(rf"fleet/images/[^/]+/{environment}\.yaml")},
        "customManagers": [*_tool_managers(fleet), _add_on_manager(fleet), *_image_and_chart_managers(fleet)],
        "packageRules": _rules(fleet),
    }
    return json.dumps(settings, indent=2) + "\n"


def _description(folder: str) -> str:
    return f"Updates for the NovaCron fleet in {folder}/"


def _regex_manager(description: str, files: list[str], patterns: Sequence[str], **templates: str) -> _Json:
    manager = {
        "description": description,
        "customType": "regex",
        "managerFilePatterns": files,
        "matchStrings": patterns,
    }
    return manager | {f"{name}Template": value for name, value in templates.items()}


def _tool_managers(fleet: _Fleet) -> list[_Json]:
    pipelines = [r"/^\.(github/workflows|gitlab)/novacron[^/]*\.ya?ml$/"]
    return [
        _regex_manager(
            "NovaCron",
            fleet.files(r"requirements\.txt"),
            [
                r"(?:^|\n)novacron(?:-cli)?(?:\[\w+\])? *@ *git\+"
                r"(?<packageName>\S+)@(?<currentDigest>[0-9a-f]{40})"
            ],
            depName="novacron",
            currentValue="main",
            datasource="git-refs",
        ),
        _regex_manager(
            "Helm in CI",
            pipelines,
            [r"HELM_VERSION: (?<currentValue>v\S+)"],
            depName="helm/helm",
            datasource="github-releases",
        ),
        _regex_manager(
            "Kustomize in CI",
            pipelines,
            [r"KUSTOMIZE_VERSION: (?<currentValue>v\S+)"],
            depName="kubernetes-sigs/kustomize",
            datasource="github-releases",
            extractVersion="^kustomize/(?<version>v.+)$",
        ),
    ]


def _chart_dependency(name: str, chart: str, version: str, repository: str) -> str:
    """Return a JSONata expression for one dependency. The arguments are expressions too."""
    return (
        f"($url := {repository}; "
        f"$merge([{{'depName': {name}, 'currentValue': {version}}}, $contains($url, 'oci://') "
        f"? {{'datasource': 'docker', 'packageName': $replace($url, /^oci:..|[\\/]+$/, '') & '/' & {chart}}} "
        f": {{'datasource': 'helm', 'packageName': {chart}, 'registryUrl': $url}}]))"
    )


def _add_on_manager(fleet: _Fleet) -> _Json:
    queries = []
    for add_on in ADD_ONS:
        if not add_on.charts:
            continue
        chart = add_on.charts[0]  # All charts of an add-on have the same version.
        repository = f"[repository, $$.defaults.addOns.{add_on.key}.repository, '{chart.repository}'][0]"
        dependency = _chart_dependency(f"'{add_on.key}'", f"'{chart.name}'", "version", repository)
        queries.append(f"[defaults, regions].addOns.{add_on.key}[version].{dependency}")

    # A region can set the version of a user's chart that `defaults` names.
    dependency = _chart_dependency("$name", "$all.chart", "$own.version", "$all.repository")
    queries.append(
        "[defaults, regions].addOns[$type($) = 'object'].$each($, function($own, $name) { $own.version ? ("
        "$all := $merge([{}, $lookup($$.defaults.addOns, $name), $own]); "
        f"$all.chart and $all.repository ? {dependency}) }})"
    )
    return {
        "description": "Add-ons. `novacron release --pin` writes their versions to the fleet file.",
        "customType": "jsonata",
        "fileFormat": "yaml",
        "managerFilePatterns": fleet.settings_files,
        "matchStrings": queries,
        "versioningTemplate": "helm",
        "depTypeTemplate": "novacron-add-on",
        "extractVersionTemplate": "^v?(?<version>.+)$",
    }


def _image_and_chart_managers(fleet: _Fleet) -> list[_Json]:
    app = fleet.files(r"fleet/app/.+\.py")
    value = r"""[^"']+"""
    version = f"(?<currentValue>{value})"
    return [
        _regex_manager(
            "Images in the fleet file and in the app",
            [*fleet.settings_files, *app],
            [rf"""#.*|\bimage["']? *[:=] *["']?{_IMAGE}"""],  # The first alternative skips comments.
            datasource="docker",
        ),
        _regex_manager(
            "The app's charts from a Helm repository",
            app,
            _helm_calls(chart=f"(?<depName>{value})", repo=f"(?<registryUrl>{value})", version=version),
            datasource="helm",
        ),
        _regex_manager(
            "The app's charts from an OCI registry",
            app,
            _helm_calls(chart=f"oci://(?<depName>{value})", version=version),
            datasource="docker",
        ),
    ]


def _helm_calls(**arguments: str) -> list[str]:
    """Return the patterns of a `cdk8s.Helm` call with these string literals, in any order."""
    keywords = [rf"""{_OTHER_ARGUMENTS}\b{name} *= *["']{value}["']""" for name, value in arguments.items()]
    return [r"Helm\(" + "".join(order) for order in itertools.permutations(keywords)]


def _rules(fleet: _Fleet) -> list[_Json]:
    prefix = "" if fleet.folder == "." else f"{slug(fleet.folder)}-"
    inputs = fleet.files(r"(fleet/.+|requirements\.txt)")
    (first_manifests,) = fleet.files(f"fleet/manifests/{fleet.environment}/.+")
    return [
        {"matchFileNames": fleet.files("(generated|argocd)/.+"), "enabled": False},
        {
            "matchFileNames": inputs,
            "additionalBranchPrefix": prefix,
            "postUpgradeTasks": _regenerate(fleet, REINSTALL),
        },
        {
            "description": "A new NovaCron or library can require other versions than the locked ones.",
            "matchFileNames": fleet.files(r"requirements\.txt"),
            "postUpgradeTasks": _regenerate(fleet, f": > {CONSTRAINTS} && {REINSTALL} && {WRITE_LOCK}"),
        },
        {
            "description": f"Other environments than {fleet.environment} wait for approval in the dashboard.",
            "matchFileNames": [
                *fleet.files(rf"fleet/(manifests/.+|{ALL_ENVIRONMENTS}\.yaml)"),
                f"!{first_manifests}",
            ],
            "additionalBranchPrefix": f"{prefix}promote-",
            "dependencyDashboardApproval": True,
        },
        {"matchFileNames": fleet.files("fleet/images/.+"), "pinDigests": True},
        # NovaCron follows `main`, so every commit there would open a pull request.
        {"matchDepNames": ["novacron"], "matchUpdateTypes": ["digest"], "dependencyDashboardApproval": True},
        # By default, an update must keep the whole suffix of a tag, which includes PostgreSQL's build time.
        {"matchCurrentValue": f"/{_TIMESTAMPED_TAG}/", "versioning": f"regex:{_TIMESTAMPED_TAG}"},
        {
            "description": "Some add-ons cannot skip a minor version.",
            "matchDepTypes": ["novacron-add-on"],
            "separateMinorPatch": True,
            "separateMultipleMinor": True,
        },
    ]


def _regenerate(fleet: _Fleet, install: str) -> _Json:
    script = f"cd {shlex.quote(fleet.folder)} && {install} && novacron synth"
    return {"commands": [shlex.join(["sh", "-c", script])], "executionMode": "branch"}
