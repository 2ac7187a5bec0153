"""Rules for references that the API server resolves: namespaces, CRDs, webhooks and admission policies."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, string_map, text, value_at
from charts_py.contract.finding import Finding
from charts_py.contract.kinds import CLUSTER_SCOPED, is_built_in
from charts_py.contract.manifest import Manifest, object_id, qualified_kind
from charts_py.contract.settings.database_parameters import postgresql_problem, redis_problem
from charts_py.contract.workload_kinds import FINISHING
from charts_py.fleet.databases import cloudnative_pg
from charts_py.validation.checks.cluster_view import POD, ClusterView
from charts_py.validation.checks.pods import PodTemplate
from charts_py.validation.checks.rule import RuleSeverity, rule, suggest, violation
from charts_py.validation.checks.rules.network import check_service_port
from charts_py.validation.fields.kinds import invalid_fields
from charts_py.validation.schemas.check import RULE_FIELD

ADMISSION: Final = "admissionregistration.k8s.io"
CRD: Final = "CustomResourceDefinition.apiextensions.k8s.io"
WEBHOOK_PORT: Final = 443


@rule("namespace-missing", RuleSeverity.ERROR)
def namespace_missing(view: ClusterView) -> Iterator[Finding]:
    """Every namespace that an object is placed in is among the manifests or is listed under `existing`."""
    for identity, _ in view.objects:
        if identity.namespace:
            yield from view.check_reference(
                identity, "metadata.namespace", "Namespace", "", identity.namespace
            )


@rule("namespace-not-given", RuleSeverity.ERROR, refused=True)
def namespace_not_given(view: ClusterView) -> Iterator[Finding]:
    """Every object of a namespaced kind has a namespace."""
    crd_groups = {text(group) for _, _, group in view.fields(CRD, "spec.group")}
    # The scope of third-party kinds is unknown here, so infer it from other objects of the same kind.
    namespaced_kinds = {
        (each.group, each.kind) for each, _ in view.objects if each.namespace and "." in each.group
    }
    for identity, _ in view.objects:
        if identity.namespace or identity.group in crd_groups:
            continue
        is_namespaced_built_in = (
            is_built_in(identity.group) and (identity.group, identity.kind) not in CLUSTER_SCOPED
        )
        if is_namespaced_built_in or (identity.group, identity.kind) in namespaced_kinds:
            alternative = view.fleet_advice(
                ", or set a default: cdk8s.Chart(..., namespace=NAME) in an app, or `namespace: NAME` in a "
                ".novacron.yaml file in fleet/manifests/"
            )
            problem = f"{identity.kind} needs a namespace"
            yield violation(identity, "metadata.namespace", problem, f"set metadata.namespace{alternative}")


@rule("custom-resource-undefined", RuleSeverity.ERROR, refused=True)
def custom_resource_undefined(view: ClusterView) -> Iterator[Finding]:
    """Every custom resource has a CRD that serves its version and has a matching scope.

    This applies to NovaCron's API group and to groups that have CRDs among the manifests.
    """
    crds = {
        (text(manifest, "spec", "group"), text(manifest, "spec", "names", "kind")): manifest
        for _, manifest in view.of_kinds(CRD)
    }
    defined_groups = {group for group, _ in crds} | {names.API_GROUP}
    for identity, manifest in view.objects:
        if identity.group not in defined_groups:
            continue
        crd = crds.get((identity.group, identity.kind))
        version = text(manifest, "apiVersion").rpartition("/")[2]
        if crd is None:
            kinds = sorted(kind for group, kind in crds if group == identity.group)
            problem = f"no CRD among the manifests defines {identity.kind}{suggest(identity.kind, kinds)}"
            yield violation(identity, "kind", problem, "add the CRD", missing=identity.kind, candidates=kinds)
            continue
        served = [
            text(entry, "name") for entry in mappings(crd, "spec", "versions") if entry.get("served") is True
        ]
        if version not in served:
            problem = f"version {version} is not served{suggest(version, served)}"
            fix = "use a served version"
            yield violation(identity, "apiVersion", problem, fix, missing=version, candidates=served)
        namespaced = value_at(crd, "spec", "scope") == "Namespaced"
        if namespaced != bool(identity.namespace):
            scope = "needs a namespace" if namespaced else "is cluster-scoped and must not have a namespace"
            yield violation(identity, "metadata.namespace", f"{identity.kind} {scope}.")


@rule("webhook-service-missing", RuleSeverity.REFERENCE)
def webhook_service_missing(view: ClusterView) -> Iterator[Finding]:
    """Every admission webhook, conversion webhook and APIService points to an existing Service port."""
    for kinds, path in WEBHOOKS:
        for owner, field, service in view.fields(kinds, path):
            if not mapping(service):
                continue
            port = service.get("port", WEBHOOK_PORT)
            namespace, name = text(service, "namespace"), text(service, "name")
            yield from check_service_port(view, owner, field, (namespace, name), port)


WEBHOOKS: Final = (
    (f"ValidatingWebhookConfiguration.{ADMISSION}", "webhooks[].clientConfig.service"),
    (f"MutatingWebhookConfiguration.{ADMISSION}", "webhooks[].clientConfig.service"),
    (CRD, "spec.conversion.webhook.clientConfig.service"),
    ("APIService.apiregistration.k8s.io", "spec.service"),
)
"""The kinds that make the API server call a Service, each with the path of the Service reference."""


@rule("admission-policy-missing", RuleSeverity.REFERENCE)
def admission_policy_missing(view: ClusterView) -> Iterator[Finding]:
    """Every admission policy binding names an existing policy, and every policy has a binding."""
    for kind in (f"ValidatingAdmissionPolicy.{ADMISSION}", f"MutatingAdmissionPolicy.{ADMISSION}"):
        binding = kind.replace(".", "Binding.", 1)
        bound = list(view.fields(binding, "spec.policyName"))
        for identity, field, name in bound:
            yield from view.check_reference(identity, field, kind, "", text(name))
        for identity, _ in view.of_kinds(kind):
            if identity.name not in [name for _, _, name in bound]:
                problem = f"no {identity.kind}Binding refers to this policy, so it has no effect"
                yield violation(identity, "metadata.name", problem, "add a binding")


@rule(RULE_FIELD, RuleSeverity.ERROR, refused=True, per_object=True)
def field_invalid(view: ClusterView) -> Iterator[Finding]:
    """No field has a value, a conflict or a repeated list key that the API server refuses."""
    for identity, manifest in view.objects:
        for field, problem, fix in invalid_fields(identity, manifest):
            yield violation(identity, field, problem, fix)


@rule("toleration-invalid", RuleSeverity.ERROR, refused=True, per_object=True)
def toleration_invalid(view: ClusterView) -> Iterator[Finding]:
    """No toleration has both the operator Exists and a value."""
    for identity, field, toleration in view.fields(POD, "tolerations[]"):
        if text(toleration, "operator") == "Exists" and text(toleration, "value"):
            problem = "the operator Exists matches any value"
            fix = "remove the value, or use the operator Equal"
            yield violation(identity, f"{field}.value", problem, fix)


@rule("restart-policy-invalid", RuleSeverity.ERROR, refused=True, per_object=True)
def restart_policy_invalid(view: ClusterView) -> Iterator[Finding]:
    """Every pod template has a restartPolicy that its kind of workload supports."""
    for pod in view.pods:
        allowed = _restart_policies(pod, view.by_id[pod.owner])
        policy = text(pod.spec, "restartPolicy")
        if allowed and (policy or "Always") not in allowed:
            problem = f"cannot have the restartPolicy {policy}" if policy else "needs a restartPolicy"
            field = f"{pod.spec_field}.restartPolicy" if policy else pod.spec_field
            fix = f"set it to {' or '.join(allowed)}"
            yield violation(pod.owner, field, f"this {pod.owner.kind} {problem}", fix)


def _restart_policies(pod: PodTemplate, workload: Manifest) -> tuple[str, ...]:
    """Return the policies that a workload supports, or none if it has no restriction."""
    if qualified_kind(pod.owner) in FINISHING:
        job = mapping(workload, "spec", "jobTemplate") or workload
        has_failure_policy = value_at(job, "spec", "podFailurePolicy") is not None
        return ("Never",) if has_failure_policy else ("Never", "OnFailure")
    return ("Always",) if pod.long_running else ()


@rule("postgresql-parameter-invalid", RuleSeverity.DEFAULT_ERROR)
def postgresql_parameter_invalid(view: ClusterView) -> Iterator[Finding]:
    """No PostgreSQL Cluster sets a parameter that CloudNativePG rejects, or with which it cannot start."""
    for identity, manifest in view.of_kinds("Cluster.postgresql.cnpg.io"):
        mistakes = cloudnative_pg.mistakes(cloudnative_pg.Server.of_cluster(manifest))
        fatal = {mistake.name: mistake.message for mistake in mistakes if mistake.is_fatal}
        for name in mapping(manifest, "spec", "postgresql", "parameters"):
            field = f"spec.postgresql.parameters.{name}"
            if problem := postgresql_problem(name):
                yield violation(identity, field, f"{name} {problem}.")
            elif name in fatal:
                yield violation(identity, field, f"{fatal[name]}.")


@rule("redis-directive-reserved", RuleSeverity.ERROR)
def redis_directive_reserved(view: ClusterView) -> Iterator[Finding]:
    """The configuration of NovaCron's Redis sets no address, TLS file or password."""
    identity = object_id("ConfigMap", names.NAMESPACE, names.REDIS)
    for key, content in string_map(view.by_id.get(identity), "data").items():
        for line in content.splitlines():
            words = line.lower().split()
            problem = redis_problem(words[0]) if words and not words[0].startswith("#") else None
            if problem is not None:
                yield violation(identity, f"data.{key}", f"{words[0]} {problem}.")
