"""Check that an Argo CD can run the fleet's rollouts, and that it has the generated installation."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.argocd.order import MIN_WAVE_DELAY_SECONDS
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.contract.repository import ARGOCD
from charts_py.contract.third_party import MIN_ARGOCD_VERSION, TESTED_ARGOCD_VERSION
from charts_py.hub.controller import Lookup, config_map_path, find_container, find_variable, find_version
from charts_py.hub.files import HubFiles
from charts_py.hub.hidden_checks import find_hidden_check, own_redis_check
from charts_py.resources.argocd import health, install
from charts_py.resources.prerequisites.add_ons import YOU
from charts_py.resources.prerequisites.prerequisites import AccessDenied, LookupResult, Prerequisite

WAVE_DELAY: Final = "ARGOCD_SYNC_WAVE_DELAY"

HELM_ADVICE: Final = f"add {ARGOCD}/{install.HELM_VALUES_FILE} to the values of your Argo CD chart"

CUSTOM_CHECK_ADVICE: Final = (
    "If argocd-cm has your own health check for Applications, first move it to argocd.customHealthCheck"
)

VALIDATING_POLICIES: Final = "validating policies"

_POLICY_DEFAULTS: Final = {
    "matchPolicy": "Equivalent",
    "namespaceSelector": {},
    "objectSelector": {},
    "scope": "*",
}


def check_hub(files: HubFiles, get: Lookup) -> list[Prerequisite]:
    return [*check_argocd(files, get), check_settings(files, get), *check_policies(files, get)]


def failed(results: list[Prerequisite]) -> list[Prerequisite]:
    return [each for each in results if each.known and not each.ok]


def describe(result: Prerequisite) -> str:
    return f"{result.name}: {result.found}; {result.advice}"


def check_argocd(files: HubFiles, get: Lookup) -> list[Prerequisite]:
    """Check the properties of Argo CD that NovaCron cannot install."""
    controller = find_container(files.namespace, get)
    return [
        _check_version(find_version(controller, get), files.required_version),
        _check_wave_delay(controller, files.namespace, get),
        _check_own_health_checks(files, get),
    ]


def _result(name: str, problem: str, advice: str, *, known: bool = True) -> Prerequisite:
    return Prerequisite(
        name=name, found=problem or "yes", ok=not problem, known=known, owner=YOU, advice=advice
    )


def _check_version(version: tuple[int, int] | None, required: tuple[int, ...]) -> Prerequisite:
    name = "Argo CD {}.{} or newer".format(*required)
    if version is None:
        advice = "run `argocd version`, and set argocd.version if it is older"
        return _result(name, "the version is not visible", advice, known=False)

    found = "{}.{}".format(*version)
    if version > TESTED_ARGOCD_VERSION:
        tested = "{}.{}".format(*TESTED_ARGOCD_VERSION)
        problem = f"version {found} is newer than {tested}, the newest that this NovaCron is tested with"
        advice = f"upgrade NovaCron, or use Argo CD {tested}. New health checks can block a rollout"
        return replace(_result(name, problem, advice, known=False), warning=True)

    advice = "upgrade Argo CD"
    if version >= MIN_ARGOCD_VERSION:
        advice += f', or set argocd.version: "{found}" and run `novacron synth`'
    return _result(name, f"version {found}" if version < required else "", advice)


def _check_wave_delay(controller: Mapping[str, Any], namespace: str, get: Lookup) -> Prerequisite:
    name = f"sync wave delay of {MIN_WAVE_DELAY_SECONDS} s or more"
    advice = (
        f"remove {WAVE_DELAY} from the application controller, or controller.sync.wave.delay.seconds from "
        "argocd-cmd-params-cm, and restart the controller"
    )
    value = find_variable(controller, WAVE_DELAY, namespace, get) if controller else None
    if value is None:
        advice = f"check {WAVE_DELAY} of the application controller"
        return _result(name, "the controller's settings are not visible", advice, known=False)
    # Argo CD ignores a value that is not an integer.
    is_short = re.fullmatch(r"[+-]?[0-9]+", value) and int(value) < MIN_WAVE_DELAY_SECONDS
    return _result(name, f"{value} s" if is_short else "", advice)


def _check_own_health_checks(files: HubFiles, get: Lookup) -> Prerequisite:
    name = "your own health checks still run"
    live = live_settings(files, get)
    if isinstance(live, AccessDenied):
        return _result(name, live.reason, "ask for permission to get argocd-cm", known=False)
    if hidden := find_hidden_check(mapping(files.settings, "data"), mapping(live, "data")):
        return _result(name, f"NovaCron's check hides {hidden.location} in argocd-cm", hidden.advice)
    return _result(name, "", "")


def live_settings(files: HubFiles, get: Lookup) -> LookupResult:
    return get(config_map_path(files.namespace, files.settings["metadata"]["name"]))


def settings_to_apply(files: HubFiles, live: LookupResult) -> Manifest:
    """Return the generated `argocd-cm`, without the check for Redis if the user has one."""
    data = dict(mapping(files.settings, "data"))
    if own_redis_check(mapping(live, "data")):
        data.pop(health.REDIS_KEY, None)
    return {**files.settings, "data": data}


def operator_resource(settings: LookupResult) -> str:
    """Return the name of the ArgoCD resource that owns `argocd-cm`, or "". Its operator reverts changes."""
    owners = mappings(settings, "metadata", "ownerReferences")
    return next((text(owner, "name") for owner in owners if owner.get("kind") == "ArgoCD"), "")


def helm_release(settings: LookupResult) -> str:
    """Return the Helm release that owns `argocd-cm`, or "". `helm template` sets only the chart's labels."""
    return text(settings, "metadata", "annotations", "meta.helm.sh/release-name")


def own_manager_index(settings: LookupResult) -> int | None:
    """Return the position of NovaCron's field manager in `managedFields`, or None if it owns no field."""
    managers = [text(entry, "manager") for entry in mappings(settings, "metadata", "managedFields")]
    return managers.index(names.PRODUCT) if names.PRODUCT in managers else None


def check_settings(files: HubFiles, get: Lookup) -> Prerequisite:
    name = "health checks in argocd-cm"
    live = live_settings(files, get)
    if isinstance(live, AccessDenied):
        return _result(name, live.reason, "ask for permission to get that ConfigMap", known=False)
    if live is None:
        problem = f"namespace {files.namespace} has no argocd-cm"
        return _result(name, problem, "set argocd.namespace to the namespace of Argo CD")

    expected = {key: value.strip() for key, value in settings_to_apply(files, live)["data"].items()}
    actual = {key: value.strip() for key, value in mapping(live, "data").items()}
    advice = f"run `{files.command('connect')}`"
    if owner := operator_resource(live):
        patch = f"--type merge --patch-file {ARGOCD}/{install.OPERATOR_PATCH_FILE}"
        advice = f"run `kubectl patch argocd {owner} -n {files.namespace} {patch}`"
    elif release := helm_release(live):
        upgrade = f"{HELM_ADVICE}, and upgrade the Helm release {release}"
        is_shared = own_manager_index(live) is not None
        advice = f"{advice} to hand the keys over to Helm. Then {upgrade}" if is_shared else upgrade
    elif text(live, "metadata", "labels", "app.kubernetes.io/managed-by") == "Helm":
        advice += f", or {HELM_ADVICE}"
    key = health.APPLICATION_KEY
    if key in expected and key in actual and names.PRODUCT not in actual[key]:
        advice += f". {CUSTOM_CHECK_ADVICE}"
    return _result(name, _differences(expected, actual), advice)


def check_policies(files: HubFiles, get: Lookup) -> list[Prerequisite]:
    by_type = group_by(files.policies, lambda policy: policy["kind"].partition("Admission")[0].lower())
    return [_check_policy_type(prefix, policies, files, get) for prefix, policies in by_type.items()]


def _check_policy_type(prefix: str, policies: list[Manifest], files: HubFiles, get: Lookup) -> Prerequisite:
    name = f"{prefix} policies"
    actual: dict[str, Any] = {}
    for plural in (f"{prefix}admissionpolicies", f"{prefix}admissionpolicybindings"):
        response = get(f"/apis/{policies[0]['apiVersion']}/{plural}")
        if isinstance(response, AccessDenied):
            return _result(name, response.reason, f"ask for permission to list {plural}", known=False)
        if response is None:
            advice = "set argocd.kubernetes to the version of this cluster, and run `novacron synth`"
            return _result(name, f"the cluster does not serve {plural}", advice)
        actual |= _specs(mappings(response, "items"))
    # Server-side apply keeps the fields that another manager has added.
    advice = f"run `{files.command('connect')}`. If someone has edited such an object, delete it first"
    return _result(name, _differences(_specs(policies), actual), advice)


def _specs(policies: list[Any]) -> dict[str, Any]:
    specs = {}
    for policy in policies:
        prefix = "binding " if "policyName" in policy["spec"] else ""
        specs[prefix + policy["metadata"]["name"]] = _without_defaults(policy["spec"])
    return specs


def _without_defaults(value: Any) -> Any:
    if isinstance(value, list):
        return [_without_defaults(entry) for entry in value]
    if not isinstance(value, dict):
        return value
    return {key: _without_defaults(each) for key, each in value.items() if each != _POLICY_DEFAULTS.get(key)}


def _differences(expected: Mapping[str, Any], actual: Mapping[str, Any]) -> str:
    missing = [name for name in expected if name not in actual]
    changed = [name for name in expected if name in actual and actual[name] != expected[name]]
    problems = []
    for state, affected in (("missing", missing), ("different from Git", changed)):
        if affected:
            more = f" and {len(affected) - 1} more are" if len(affected) > 1 else " is"
            problems.append(f"{affected[0]}{more} {state}")
    return ", and ".join(problems)
