from typing import Any

import pytest

from charts_py.validation.checks.pod_security_standards import violations
from charts_py.validation.checks.rules.pod_security import VERSION, enforced_minor

HARDENED: dict[str, Any] = {
    "name": "main",
    "securityContext": {
        "allowPrivilegeEscalation": False,
        "runAsNonRoot": True,
        "capabilities": {"drop": ["ALL"]},
        "seccompProfile": {"type": "RuntimeDefault"},
    },
}


def violated_fields(level, spec: dict[str, Any], annotations=None):
    return [field for field, _ in violations(spec, annotations or {}, level)]


def hardened(**context):
    return {"containers": [{**HARDENED, "securityContext": {**HARDENED["securityContext"], **context}}]}


def test_plain_container_meets_baseline():
    assert violated_fields("baseline", {"containers": [{"name": "main", "image": "x:1"}]}) == []


def test_hardened_container_meets_restricted():
    assert violated_fields("restricted", hardened()) == []


def test_privileged_level_forbids_nothing():
    assert violated_fields("privileged", {"hostNetwork": True}) == []


def nested(path: str, value: Any) -> dict[str, Any]:
    """Return an object that has `value` at a path such as `a.b[0].c`."""
    for step in reversed(path.replace("[0]", ".0").split(".")):
        value = [value] if step == "0" else {step: value}
    return value


@pytest.mark.parametrize("level", ["baseline", "restricted"])
@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("hostNetwork", True),
        ("hostPID", True),
        ("hostIPC", True),
        ("securityContext.windowsOptions.hostProcess", True),
        ("volumes[0].hostPath", {"path": "/"}),
        ("securityContext.appArmorProfile.type", "Unconfined"),
        ("securityContext.seLinuxOptions.type", "spc_t"),
        ("securityContext.seLinuxOptions.user", "root"),
        ("securityContext.seLinuxOptions.role", "r"),
        ("securityContext.seccompProfile.type", "Unconfined"),
        ("securityContext.sysctls[0].name", "kernel.msgmax"),
    ],
)
def test_forbidden_pod_field_violates_both_levels(level, field, value):
    assert violated_fields(level, {**hardened(), **nested(field, value)}) == [field]


@pytest.mark.parametrize("level", ["baseline", "restricted"])
@pytest.mark.parametrize("kind", ["containers", "initContainers", "ephemeralContainers"])
@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("securityContext.privileged", True),
        ("securityContext.procMount", "Unmasked"),
        ("securityContext.seccompProfile.type", "Unconfined"),
        ("securityContext.capabilities.add[0]", "SYS_ADMIN"),
        ("ports[0].hostPort", 1),
        ("livenessProbe.httpGet.host", "h"),
        ("lifecycle.preStop.tcpSocket.host", "h"),
    ],
)
def test_forbidden_container_field_violates_both_levels(level, kind, field, value):
    container = nested(field, value)
    context = {**HARDENED["securityContext"], **container.get("securityContext", {})}
    context["capabilities"] = {**context["capabilities"], "drop": ["ALL"]}
    assert violated_fields(level, {kind: [{**container, "securityContext": context}]}) == [
        f"{kind}[0].{field}"
    ]


@pytest.mark.parametrize(
    ("context", "field"),
    [
        ({"allowPrivilegeEscalation": None}, "allowPrivilegeEscalation"),
        ({"runAsNonRoot": None}, "runAsNonRoot"),
        ({"runAsNonRoot": False}, "runAsNonRoot"),
        ({"runAsUser": 0}, "runAsUser"),
        ({"seccompProfile": None}, "seccompProfile.type"),
        ({"capabilities": None}, "capabilities.drop"),
        ({"capabilities": {"drop": ["ALL"], "add": ["CHOWN"]}}, "capabilities.add[0]"),
    ],
)
def test_restricted_only_controls_do_not_apply_to_baseline(context: dict[str, Any], field):
    assert violated_fields("baseline", hardened(**context)) == []
    assert violated_fields("restricted", hardened(**context)) == [f"containers[0].securityContext.{field}"]


def test_restricted_allows_only_its_listed_volume_types():
    kinds = ["configMap", "csi", "downwardAPI", "emptyDir", "ephemeral", "image", "persistentVolumeClaim"]
    volumes = [{"name": kind, kind: {}} for kind in [*kinds, "projected", "secret"]]
    assert violated_fields("restricted", {**hardened(), "volumes": volumes}) == []
    assert violated_fields("restricted", {**hardened(), "volumes": [{"name": "x", "nfs": {}}]}) == [
        "volumes[0].nfs"
    ]


def test_pod_security_context_applies_to_its_containers():
    context = {"runAsNonRoot": True, "seccompProfile": {"type": "Localhost"}}
    spec = {**hardened(runAsNonRoot=None, seccompProfile=None), "securityContext": context}
    assert violated_fields("restricted", spec) == []


def test_run_as_non_root_false_on_the_pod_violates_restricted_despite_containers():
    spec = {**hardened(), "securityContext": {"runAsNonRoot": False}}
    assert violated_fields("restricted", spec) == ["securityContext.runAsNonRoot"]


def test_newly_safe_sysctl_violates_an_older_standard():
    spec = {**hardened(), "securityContext": {"sysctls": [{"name": "net.ipv4.tcp_notsent_lowat"}]}}
    field = "securityContext.sysctls[0].name"
    assert [path for path, _ in violations(spec, {}, "baseline", minor=36)] == [field]


def test_user_namespace_exempts_pod_from_non_root_controls():
    spec = {**hardened(runAsNonRoot=None, runAsUser=0), "hostUsers": False}
    assert violated_fields("restricted", spec) == []


def test_user_namespace_allows_unmasked_proc_only_at_baseline():
    spec = {**hardened(procMount="Unmasked"), "hostUsers": False}
    assert violated_fields("baseline", spec) == []
    assert violated_fields("restricted", spec) == ["containers[0].securityContext.procMount"]


def test_windows_pod_is_exempt_from_linux_only_controls():
    context = {"allowPrivilegeEscalation": None, "capabilities": None, "seccompProfile": None}
    assert violated_fields("restricted", {**hardened(**context), "os": {"name": "windows"}}) == []


@pytest.mark.parametrize(
    ("profile", "rejected"), [("localhost/x", False), ("runtime/default", False), ("u", True)]
)
def test_app_armor_annotation_must_name_an_allowed_profile(profile, rejected):
    key = "container.apparmor.security.beta.kubernetes.io/main"
    assert bool(violated_fields("baseline", hardened(), {key: profile})) is rejected


API = "Deployment.apps novacron/novacron-api"
LABEL = "metadata.labels[pod-security.kubernetes.io/enforce{}]"


def test_privileged_namespace_accepts_any_pod(baseline):
    baseline.put("Namespace novacron", LABEL.format(""), "privileged")
    baseline.put(API, "spec.template.spec.hostPID", True)
    assert baseline.locations("pod-security-restricted") == baseline.locations("pod-security-baseline") == []


def test_namespace_without_generated_pods_needs_no_level(baseline):
    baseline.put("Namespace monitoring", LABEL.format(""), None)
    assert baseline.locations("pod-security-level-missing") == []


@pytest.mark.parametrize(("version", "rejected"), [("v1.36", True), ("v1.37", False), ("latest", False)])
def test_pod_is_checked_against_the_version_that_its_namespace_enforces(baseline, version, rejected):
    baseline.put("Namespace novacron", LABEL.format("-version"), version)
    baseline.put(API, "spec.template.spec.securityContext.sysctls", [{"name": "net.ipv4.tcp_notsent_lowat"}])
    assert bool(baseline.locations("pod-security-restricted")) is rejected


@pytest.mark.parametrize(("minor", "allowed"), [(33, True), (34, False)])
def test_probe_of_another_host_is_rejected_since_1_34(minor, allowed):
    spec = {"containers": [{"name": "main", "livenessProbe": {"httpGet": {"host": "example.com"}}}]}
    assert (list(violations(spec, {}, "baseline", minor=minor)) == []) is allowed


@pytest.mark.parametrize(("minor", "allowed"), [(34, False), (35, True)])
def test_root_in_a_user_namespace_is_allowed_since_1_35(minor, allowed):
    spec = {**hardened(runAsUser=0), "hostUsers": False}
    assert (list(violations(spec, {}, "restricted", minor=minor)) == []) is allowed


@pytest.mark.parametrize(("pinned", "minor"), [("latest", 34), ("v1.30", 30), ("v1.37", 34)])
def test_namespace_cannot_pin_a_standard_that_is_newer_than_its_cluster(pinned, minor):
    assert enforced_minor({VERSION: pinned}, "1.34") == minor
