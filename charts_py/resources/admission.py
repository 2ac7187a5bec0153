"""Build ValidatingAdmissionPolicies and MutatingAdmissionPolicies, each with a binding to namespaces."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.resources.objects import manifest


def match_writes(
    api_version: str,
    *resources: str,
    operations: Sequence[str] = ("CREATE", "UPDATE"),
    resource_names: Sequence[str] = (),
) -> dict[str, Any]:
    """Return the `matchConstraints` of a policy. Without `resource_names`, they match objects of any name."""
    group, _, version = api_version.rpartition("/")
    rule: dict[str, Any] = {
        "apiGroups": [group],
        "apiVersions": [version],
        "operations": list(operations),
        "resources": list(resources),
    }
    return {"resourceRules": [{**rule, "resourceNames": list(resource_names)} if resource_names else rule]}


def requested_by(groups: Sequence[str]) -> str:
    """Return an expression that is true if the user is a member of any of `groups`."""
    return f"request.userInfo.groups.exists(group, group in {json.dumps(list(groups))})"


def forbid_unless(expression: str, message: str) -> dict[str, str]:
    return {"expression": expression, "message": message, "reason": "Forbidden"}


def validating_policy(
    name: str,
    *,
    requests: Mapping[str, Any],
    validations: Sequence[Mapping[str, str]],
    conditions: Mapping[str, str] | None = None,
    variables: Mapping[str, str] | None = None,
    namespaces: Sequence[str] = (names.NAMESPACE,),
    exempt_namespaces: Sequence[str] = (),
    failure_policy: str = "Fail",
    param_kind: Mapping[str, str] | None = None,
    param_ref: Mapping[str, Any] | None = None,
    **metadata: Any,
) -> list[Manifest]:
    """Return a policy and binding that deny `requests` in `namespaces` unless all `validations` pass.

    `conditions` and `variables` map names to CEL expressions. `metadata` is passed to `manifest`.
    Cluster-scoped resources need no `namespaces`. With `exempt_namespaces`, all other namespaces match.
    The validations must pass for each object of `param_kind` that `param_ref` selects, which is `params`.
    """
    policy = {
        "failurePolicy": failure_policy,
        **({"paramKind": param_kind} if param_kind else {}),
        "matchConstraints": requests,
        **_expressions(matchConditions=conditions, variables=variables),
        "validations": list(validations),
    }
    scope = {"matchResources": _match_namespaces(namespaces)} if namespaces else {}
    if exempt_namespaces:
        scope = {"matchResources": select_namespaces("NotIn", exempt_namespaces)}
    binding = {"validationActions": ["Deny"], **({"paramRef": param_ref} if param_ref else {}), **scope}
    return _with_binding("Validating", name, policy, binding, **metadata)


def mutating_policy(
    name: str,
    *,
    requests: Mapping[str, Any],
    conditions: Mapping[str, str],
    patches: Sequence[str] | str,
    namespace_name: str = names.NAMESPACE,
    failure_policy: str = "Fail",
    param_kind: Mapping[str, str] | None = None,
    param_ref: Mapping[str, str] | None = None,
    **metadata: Any,
) -> list[Manifest]:
    """Return a policy and binding that patch the matching `requests` in one namespace.

    Each of `patches` is the body of a JSON patch in CEL. A single string is an expression that computes the
    whole list. `param_kind` and `param_ref` identify the object that the patches can read as `params`.
    `metadata` is passed to `manifest`.
    """
    if isinstance(patches, str):
        expression = patches
    else:
        operations = ", ".join(f"JSONPatch{{{patch}}}" for patch in patches)
        expression = f"[{operations}]"

    policy = {
        "failurePolicy": failure_policy,
        "reinvocationPolicy": "Never",
        **({"paramKind": param_kind} if param_kind else {}),
        "matchConstraints": requests,
        **_expressions(matchConditions=conditions),
        "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": expression}}],
    }
    reference = {"paramRef": param_ref} if param_ref else {}
    binding = {**reference, "matchResources": _match_namespaces([namespace_name])}
    return _with_binding("Mutating", name, policy, binding, **metadata)


def _with_binding(
    prefix: str, name: str, policy: Mapping[str, Any], binding: Mapping[str, Any], **metadata: Any
) -> list[Manifest]:
    specs = {"Policy": policy, "PolicyBinding": {"policyName": name, **binding}}
    return [
        manifest("admissionregistration.k8s.io/v1", f"{prefix}Admission{kind}", name, spec=spec, **metadata)
        for kind, spec in specs.items()
    ]


def _expressions(**fields: Mapping[str, str] | None) -> dict[str, list[dict[str, str]]]:
    """Convert mappings of named CEL expressions into policy fields, omitting empty ones."""
    return {
        field: [{"name": name, "expression": expression} for name, expression in named.items()]
        for field, named in fields.items()
        if named
    }


def _match_namespaces(namespaces: Sequence[str]) -> dict[str, Any]:
    if len(namespaces) == 1:
        return {"namespaceSelector": {"matchLabels": {labels.NAMESPACE_NAME: namespaces[0]}}}
    return select_namespaces("In", namespaces)


def select_namespaces(operator: str, namespaces: Sequence[str]) -> dict[str, Any]:
    expression = {"key": labels.NAMESPACE_NAME, "operator": operator, "values": list(namespaces)}
    return {"namespaceSelector": {"matchExpressions": [expression]}}
