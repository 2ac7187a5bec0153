"""Check the RBAC roles for users, the image policy and the audit log against a real API server."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from charts_py.contract import names
from tests.e2e import on_call_checks
from tests.e2e.admission_scenario import restricted_pod
from tests.e2e.region_scenario import Suite
from tests.harness import apply
from tests.harness.control_plane import start_control_plane
from tests.harness.crds import external_secrets_crds
from tests.harness.kubectl import Kubectl, Object, as_list
from tests.harness.region_tree import read_regions
from tests.harness.report import CheckError, Report, check_equal
from tests.harness.toolchain import CHECKOUT
from tests.harness.wait import wait_until
from tests.recovery import velero
from tests.repository import Repository

SECURITY_DOC = CHECKOUT / "docs/concepts/security-model.md"
GROUPS = {"viewers": "staff", "operators": "platform"}
"""The user group for each role, keyed by the role's column in the documentation."""

READ_VERBS = ("get", "list", "watch")
VERBS = (*READ_VERBS, "create", "update", "patch", "delete", "deletecollection")

DIGEST = "@sha256:" + "a" * 64
ALLOWED_REGISTRY = "registry.example/novacron"

BUCKET = "{name: backups, region: lab-1}"
SETTINGS = f"""\
    access: {{viewers: [staff], operators: [platform], breakGlass: [emergency]}}
    imagePolicy: {{registries: [{ALLOWED_REGISTRY}]}}
    backup: {{enabled: true, bucket: {BUCKET}}}
    monitoring: {{prometheus: true}}
    secrets: {{store: vault}}
    dwcp:
"""


@dataclass(frozen=True, kw_only=True)
class Resource:
    """An API resource as RBAC rules name it, such as `pods/exec` or `deployments.apps`."""

    group: str
    name: str
    """Includes the subresource, if any."""
    namespaced: bool

    def __str__(self) -> str:
        return f"{self.name}.{self.group}" if self.group else self.name

    def matches(self, pattern: str) -> bool:
        kinds, _, exception = pattern.partition(", but not ")
        return kinds in (str(self), f"*.{self.group}") and exception != str(self)


def run_security(suite: Suite, report: Report) -> None:
    setup_step = "security: a region with roles and an image policy is applied, with audit logging"
    log = suite.supervisor.directory / "audit.log"
    with suite.supervisor.scope():
        kubectl = report.step_with_result(setup_step, lambda: _start(suite, log))
        if kubectl is None:
            return

        def step(name: str, check: Callable[..., None], *args: object) -> None:
            report.step(f"security: {name}", lambda: check(kubectl, *args))

        for column, group in GROUPS.items():
            name = f"{column} have exactly the documented permissions"
            step(name, _check_permissions_match_docs, column, group)
        step("the break-glass group has full access", _check_break_glass)
        bad_images = {
            "an image without a digest": (f"{ALLOWED_REGISTRY}/api:3.0.0", "images must be pinned by digest"),
            "an image from another registry": (f"elsewhere.example/api{DIGEST}", "images must come from"),
            "an image from a registry with the same prefix": (
                f"{ALLOWED_REGISTRY}s/api{DIGEST}",
                "images must come from",
            ),
        }
        for description, (image, message) in bad_images.items():
            step(
                f"{description} is rejected by the image policy",
                _check_image_rejected,
                _pod_with_image("bad", image),
                message,
            )
        volume = _pod_with_image_volume(f"elsewhere.example/data{DIGEST}")
        step("the policy also covers image volumes", _check_image_rejected, volume, "images must come from")
        step("an operator's backup can run only the schedules' hook command", _check_backup_hooks_restricted)
        step(
            "an operator can abort or promote a release, but not edit it",
            on_call_checks.check_release_controls,
        )
        step("an operator can stop an API that runs as a Rollout", on_call_checks.check_api_stops)
        step(
            "an operator can refresh an ExternalSecret, but not edit it", on_call_checks.check_secret_refresh
        )
        step("a pinned image from the allowed registry is admitted", _check_pinned_image_admitted)
        step("a pod that predates the policy can be changed and deleted", _check_existing_pod_editable)
        step("the audit log records user actions but no Secret data", _check_audit_log, log)


def _start(suite: Suite, log: Path) -> Kubectl:
    lab = Repository.copy(suite.supervisor.directory / "security-fleet", with_generated=False, only="example")
    lab.change("fleet/example.yaml", "    dwcp:\n", SETTINGS)
    lab.change("fleet/example.yaml", "    api:\n", "    api:\n      strategy: canary\n")
    pins = ", ".join(f"{key}: {{digest: '{DIGEST[1:]}'}}" for key in ("api", "consensus", "dwcpNetwork"))
    images = f"images: {{registry: {ALLOWED_REGISTRY}, {pins}, operator: {{digest: '{DIGEST[1:]}'}}}}\n"
    lab.change("fleet/example.yaml", "\nregions:\n", f"\n{images}regions:\n")
    policy = suite.supervisor.directory / "audit-policy.yaml"
    lab.synth()
    result = lab.novacron("audit-policy", "--output", str(policy))
    check_equal("exit code of audit-policy", 0, result.returncode)
    (tree,) = read_regions(lab.root / "generated")
    cluster = start_control_plane(
        suite.supervisor,
        suite.etcd,
        "security",
        controllers=False,
        options=[f"--audit-policy-file={policy}", f"--audit-log-path={log}"],
    )
    kubectl = cluster.kubectl
    kubectl("create", "namespace", names.NAMESPACE)
    account = {"metadata": {"name": "default", "namespace": names.NAMESPACE}}
    kubectl.apply([{"apiVersion": "v1", "kind": "ServiceAccount", **account}])
    kubectl.apply([restricted_pod("older")])
    crds = suite.load_crds(apply.third_party_groups([tree], kubectl) - {"external-secrets.io"})
    apply.apply_crds(kubectl, [*crds.objects.values(), *external_secrets_crds()])
    apply.create_addon_namespaces(kubectl, tree)
    apply.apply_tree(kubectl, tree)
    # An admission policy takes effect shortly after it is created.
    wait_until(
        "the image policy is enforced",
        lambda: kubectl.error_output(
            "create", "--dry-run=server", "-f", "-", stdin=as_list([restricted_pod("bad")])
        ),
        seconds=60,
    )
    return kubectl


def permission_rows(text: str) -> Iterator[tuple[str, list[str], dict[str, set[str]]]]:
    """Yield each row of the documented permission tables: its scope, resources and verbs by column."""
    for scope, table in re.findall(
        r"^\| Resources in ([a-z` ]+) \| Viewers.*\n\|[-|]+\n((?:\|.*\n)+)", text, re.MULTILINE
    ):
        for line in table.splitlines():
            first, *cells = (cell.strip() for cell in line.strip("|").split("|"))
            verbs = {
                column: {
                    verb
                    for word in filter(None, cell.split(", "))
                    for verb in (READ_VERBS if word == "read" else (word,))
                }
                for column, cell in zip(GROUPS, cells, strict=True)
            }
            yield scope, re.findall(r"`([^`]+)`", first.replace("`, but not `", ", but not ")), verbs


CLUSTER_SCOPE = "the whole cluster"
NAMESPACES = (names.NAMESPACE, names.MONITORING_NAMESPACE, names.VELERO_NAMESPACE)


def _check_permissions_match_docs(kubectl: Kubectl, column: str, group: str) -> None:
    documented = list(permission_rows(SECURITY_DOC.read_text()))
    resources = _resources(kubectl)
    differences = []
    for namespace in (*NAMESPACES, None):
        scopes = (CLUSTER_SCOPE,) if namespace is None else ("these namespaces", f"`{namespace}`")
        requests = [
            (resource, verb)
            for resource in resources
            for verb in VERBS
            if resource.namespaced == (namespace is not None)
        ]
        expected = {
            (resource, verb)
            for resource, verb in requests
            for scope, patterns, verbs in documented
            if scope in scopes and verb in verbs[column] and any(map(resource.matches, patterns))
        }
        allowed = _allowed(kubectl, group, requests, namespace)
        differences += sorted(f"{verb} {resource} in {namespace}" for resource, verb in expected ^ allowed)
        if not expected:
            raise CheckError(f"the documentation has no permissions for {namespace or CLUSTER_SCOPE}")
    if differences:
        raise CheckError(f"different in the cluster: {differences[:20]}")


def _resources(kubectl: Kubectl) -> list[Resource]:
    paths = {"/api/v1": ""}
    for group in json.loads(kubectl("get", "--raw", "/apis"))["groups"]:
        paths[f"/apis/{group['preferredVersion']['groupVersion']}"] = group["name"]
    return [
        Resource(group=group, name=each["name"], namespaced=each["namespaced"])
        for path, group in paths.items()
        for each in json.loads(kubectl("get", "--raw", path))["resources"]
    ]


def _allowed(
    kubectl: Kubectl, group: str, requests: list[tuple[Resource, str]], namespace: str | None = None
) -> set[tuple[Resource, str]]:
    reviews = [_access_review(group, resource, verb, namespace) for resource, verb in requests]
    output_format = 'jsonpath={.status.allowed}{"\\n"}'
    responses = kubectl("create", "-f", "-", "-o", output_format, stdin=as_list(reviews)).split()
    return {pair for pair, response in zip(requests, responses, strict=True) if response == "true"}


def _access_review(group: str, resource: Resource, verb: str, namespace: str | None) -> Object:
    name, _, subresource = resource.name.partition("/")
    attributes: dict[str, Any] = {"group": resource.group, "resource": name, "verb": verb}
    if name == "rollouts":
        attributes["name"] = names.API
    if subresource:
        attributes["subresource"] = subresource
    if namespace is not None:
        attributes["namespace"] = namespace
    return {
        "apiVersion": "authorization.k8s.io/v1",
        "kind": "SubjectAccessReview",
        "spec": {"user": "ann", "groups": [group], "resourceAttributes": attributes},
    }


def _check_break_glass(kubectl: Kubectl) -> None:
    requests = [(resource, verb) for resource in _resources(kubectl)[:40] for verb in VERBS]
    if missing := set(requests) - _allowed(kubectl, "emergency", requests):
        raise CheckError(f"refused: {sorted(f'{verb} {resource}' for resource, verb in missing)}")


def _pod_with_image(name: str, image: str) -> Object:
    manifest = restricted_pod(name)
    manifest["spec"]["containers"][0]["image"] = image
    return manifest


def _pod_with_image_volume(image: str) -> Object:
    manifest = _pod_with_image("bad", f"{ALLOWED_REGISTRY}/api:3.0.0{DIGEST}")
    manifest["spec"]["volumes"] = [{"name": "data", "image": {"reference": image}}]
    return manifest


def _check_image_rejected(kubectl: Kubectl, bad: Object, message: str) -> None:
    stderr = kubectl.error_output("create", "--dry-run=server", "-f", "-", stdin=as_list([bad]))
    if f"ValidatingAdmissionPolicy '{names.IMAGE_POLICY}'" not in stderr or message not in stderr:
        raise CheckError(f"expected: {message}\noutput: {stderr or 'none, the request was accepted'}")


def _check_pinned_image_admitted(kubectl: Kubectl) -> None:
    good = _pod_with_image_volume(f"{ALLOWED_REGISTRY}/data{DIGEST}")
    good["spec"]["volumes"].append({"name": "tmp", "emptyDir": {}})
    kubectl("create", "--dry-run=server", "-f", "-", stdin=as_list([good]))


def _check_backup_hooks_restricted(kubectl: Kubectl) -> None:
    """Check that a Backup may use only the schedule's hooks.

    The Velero CLI copies the template of a schedule, but formats its durations differently.
    """
    schedule = kubectl.get("schedules.velero.io", names.HOURLY_BACKUP, "-n", names.VELERO_NAMESPACE)
    template = schedule["spec"]["template"]
    operator = ("--as=ann", "--as-group=platform", "--as-group=system:authenticated")
    emergency = ("--as=eve", "--as-group=platform", "--as-group=emergency")

    def try_create(spec: Object, *identity_args: str) -> str:
        head = {"name": "by-hand", "namespace": names.VELERO_NAMESPACE}
        backup = {"apiVersion": "velero.io/v1", "kind": "Backup", "metadata": head, "spec": spec}
        return kubectl.error_output(
            "create", "--dry-run=server", "-f", "-", *identity_args, stdin=as_list([backup])
        )

    # The cluster refuses every backup until Velero has a password.
    velero.set_password(kubectl, "our own")
    wait_until("the API server has the password", lambda: not try_create({}, *emergency), seconds=30)

    bad = json.loads(json.dumps(template))
    bad["hooks"]["resources"][0]["pre"][0]["exec"]["command"] = ["sh", "-c", "id"]
    after = {"hooks": {"resources": [{"name": "after", "post": bad["hooks"]["resources"][0]["pre"]}]}}
    for spec in (template, {}, {"hooks": {}}):
        if stderr := try_create(spec, *operator):
            raise CheckError(f"refused: {stderr}")
    for spec in (bad, after):
        if f"ValidatingAdmissionPolicy '{names.ACCESS_BACKUPS}'" not in (
            stderr := try_create(spec, *operator)
        ):
            raise CheckError(f"not refused: {stderr or 'it was accepted'}")
    if stderr := try_create(bad, *emergency):
        raise CheckError(f"the break-glass user was rejected: {stderr}")


def _check_existing_pod_editable(kubectl: Kubectl) -> None:
    namespace_args = ("-n", names.NAMESPACE)
    kubectl("label", "pod", "older", "seen=true", *namespace_args)
    image = '{"spec": {"containers": [{"name": "only", "image": "elsewhere.example/new:1"}]}}'
    if names.IMAGE_POLICY not in kubectl.error_output("patch", "pod", "older", *namespace_args, "-p", image):
        raise CheckError("the pod accepted a new image that violates the policy")
    kubectl("delete", "pod", "older", *namespace_args, "--wait=false")


def _check_audit_log(kubectl: Kubectl, log: Path) -> None:
    namespace_args = ("-n", names.NAMESPACE)
    as_ann = ("--as=ann", "--as-group=emergency", "--as-group=system:authenticated")
    kubectl(
        "create",
        "secret",
        "generic",
        "kept",
        "--from-literal=password=never-in-a-log",
        *namespace_args,
        *as_ann,
    )
    kubectl("get", "secret", "kept", *namespace_args, *as_ann)
    kubectl("create", "role", "new", "--verb=get", "--resource=pods", *namespace_args, *as_ann)

    def entries() -> list[dict[str, Any]]:
        return [json.loads(line) for line in log.read_text().splitlines() if line.endswith("}")]

    def entries_for(resource: str, verb: str) -> list[dict[str, Any]]:
        return [
            entry
            for entry in entries()
            if entry.get("impersonatedUser", {}).get("username") == "ann"
            and entry.get("objectRef", {}).get("resource") == resource
            and entry["verb"] == verb
        ]

    wait_until(
        "the audit log has the last request", lambda: entries_for("roles", "create") or None, seconds=20
    )
    (secret_create,), (secret_get,), (role_create,) = (
        entries_for("secrets", "create"),
        entries_for("secrets", "get"),
        entries_for("roles", "create"),
    )
    if (
        secret_create["level"] != "Metadata"
        or secret_get["level"] != "Metadata"
        or "requestObject" not in role_create
    ):
        raise CheckError(json.dumps([secret_create, secret_get, role_create], indent=1))
    reason = secret_get["annotations"]["authorization.k8s.io/reason"]
    if names.ACCESS_BREAK_GLASS not in reason:
        raise CheckError(f"the log does not name the authorizing binding: {reason}")
    # kubectl sends the value in base64.
    if "never-in-a-log" in log.read_text() or "bmV2ZXItaW4tYS1sb2c" in log.read_text():
        raise CheckError("a Secret's content is in the log")
    if noise := {entry["objectRef"]["resource"] for entry in entries() if "objectRef" in entry} & {"leases"}:
        raise CheckError(f"the log is full of {noise}")
