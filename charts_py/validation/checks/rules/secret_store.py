"""The rule that predicts the admission policy of `resources/secret_store_policy.py`."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.inputs.documents import parse_json
from charts_py.resources import secret_store_policy
from charts_py.resources.secret_store_policy import GENERATOR_GROUP, GROUP, Limits
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule, violation

_POLICY: Final = "ValidatingAdmissionPolicy.admissionregistration.k8s.io"
_BINDING: Final = "ValidatingAdmissionPolicyBinding.admissionregistration.k8s.io"
_FIX: Final = f"call app.core.secrets.add_secret instead, or see {secret_store_policy.GUIDE}"


@rule("secret-store-denied", RuleSeverity.ERROR)
def secret_store_denied(view: ClusterView) -> Iterator[Finding]:
    """No team's ExternalSecret, PushSecret, SecretStore or generator could reach other teams' entries."""
    policy = view.get(_POLICY, "", names.SECRET_STORE_POLICY)
    binding = view.get(_BINDING, "", names.SECRET_STORE_POLICY)
    limits = _limits(policy) if policy and binding else None
    if limits is None:
        return
    selector = mapping(binding, "spec", "matchResources", "namespaceSelector")
    for identity, manifest in view.objects:
        is_operators = identity.group in (GROUP, GENERATOR_GROUP) and identity.namespace
        if is_operators and view.may_select_namespace(selector, identity.namespace):
            for problem in secret_store_policy.problems(limits, manifest):
                yield violation(identity, "spec", f"the cluster denies this object: {problem}", _FIX)


def _limits(policy: Manifest) -> Limits | None:
    """Return None if a patch has replaced the policy's variables with other expressions."""
    variables = mappings(policy, "spec", "variables")
    values = {text(each, "name"): parse_json(text(each, "expression")) for each in variables}
    store, prefix, others = values.get("store"), values.get("prefix"), values.get("others")
    if isinstance(store, str) and isinstance(prefix, str) and isinstance(others, dict):
        return Limits(store=store, prefix=prefix, others=others)
    return None
