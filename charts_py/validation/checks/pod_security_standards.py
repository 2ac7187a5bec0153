"""The controls of the Pod Security Standards, as Kubernetes 1.33 to 1.37 define them."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache
from typing import Any, Final, Literal

from charts_py.contract.accessors import entries, number, text, value_at, walk
from charts_py.validation.checks.pods import CONTAINERS

Level = Literal["privileged", "baseline", "restricted"]
LATEST: Final = 37
LEVELS: Final[tuple[Level, ...]] = ("privileged", "baseline", "restricted")


Violation = tuple[str, str]
"""A field (relative to the pod spec, or starting with `metadata.annotations`) and the error message."""

BASELINE_CAPABILITIES: Final = (
    *("AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE"),
    *("SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYS_CHROOT"),
)
SELINUX_TYPES: Final = ("container_engine_t", "container_init_t", "container_kvm_t", "container_t")
SAFE_SYSCTLS: Final = frozenset(
    {
        *("kernel.shm_rmid_forced", "net.ipv4.ip_local_port_range", "net.ipv4.ip_local_reserved_ports"),
        *("net.ipv4.ip_unprivileged_port_start", "net.ipv4.ping_group_range", "net.ipv4.tcp_fin_timeout"),
        *("net.ipv4.tcp_keepalive_intvl", "net.ipv4.tcp_keepalive_probes", "net.ipv4.tcp_keepalive_time"),
        *("net.ipv4.tcp_rmem", "net.ipv4.tcp_syncookies", "net.ipv4.tcp_wmem"),
    }
)
SAFE_SYSCTLS_SINCE_37: Final = frozenset(["net.ipv4.tcp_notsent_lowat", "net.ipv4.tcp_slow_start_after_idle"])
RESTRICTED_VOLUMES: Final = frozenset(
    {
        *("configMap", "csi", "downwardAPI", "emptyDir", "ephemeral", "image", "persistentVolumeClaim"),
        *("projected", "secret"),
    }
)
APPARMOR_ANNOTATION: Final = "container.apparmor.security.beta.kubernetes.io/"


@dataclass(frozen=True)
class Control:
    fields: str
    """Paths relative to the pod spec, in the syntax of `walk`."""
    is_violation: Callable[[Any], bool]
    """Returns whether a field's value is forbidden. An absent field is passed as None."""
    message: str
    exemption: str = ""
    """The pods that are exempt from this control, if any: WINDOWS or USER_NAMESPACE."""
    since: int = 0
    """The first minor version whose standard has this control."""


WINDOWS: Final = "windows"
USER_NAMESPACE: Final = "user namespace"
"""In a user namespace, root in the pod maps to a different user on the node."""


def _security_context_paths(field: str) -> str:
    return f"securityContext.{field} {CONTAINERS}.securityContext.{field}"


def _one_of(fields: str, values: Sequence[str], *, or_empty: bool = True) -> Control:
    allowed = {*values, ""} if or_empty else values
    message = f"{{}} is not one of {', '.join(values)}"
    return Control(fields, lambda value: isinstance(value, str) and value not in allowed, message)


def _is_true(value: Any) -> bool:
    return value is True


def _is_nonempty_string(value: Any) -> bool:
    return isinstance(value, str) and value != ""


_CAPABILITIES: Final = f"{CONTAINERS}.securityContext.capabilities"
_PROC_MOUNT: Final = Control(
    f"{CONTAINERS}.securityContext.procMount",
    lambda mount: _is_nonempty_string(mount) and mount != "Default",
    "{} is not allowed; leave it unset or Default",
)
_HANDLER_HOSTS: Final = (
    f"{CONTAINERS}.livenessProbe|readinessProbe|startupProbe.httpGet|tcpSocket.host "
    f"{CONTAINERS}.lifecycle.postStart|preStop.httpGet|tcpSocket.host"
)

COMMON_CONTROLS: Final = (
    Control("hostNetwork|hostPID|hostIPC", _is_true, "must not be true"),
    Control(_security_context_paths("windowsOptions.hostProcess"), _is_true, "must not be true"),
    Control(f"{CONTAINERS}.securityContext.privileged", _is_true, "must not be true"),
    Control(f"{CONTAINERS}.ports[].hostPort", lambda port: bool(number(port)), "must be unset or 0"),
    # Probes and lifecycle handlers may connect only to the pod itself, never to another host.
    Control(_HANDLER_HOSTS, _is_nonempty_string, "must be unset", since=34),
    _one_of(_security_context_paths("appArmorProfile.type"), ("RuntimeDefault", "Localhost")),
    _one_of(_security_context_paths("seccompProfile.type"), ("RuntimeDefault", "Localhost")),
    _one_of(_security_context_paths("seLinuxOptions.type"), SELINUX_TYPES),
    Control(
        _security_context_paths("seLinuxOptions.user|role"), _is_nonempty_string, "must be unset", since=34
    ),
)
BASELINE_CONTROLS: Final = (
    *COMMON_CONTROLS,
    _one_of(f"{_CAPABILITIES}.add[]", BASELINE_CAPABILITIES, or_empty=False),
    Control("volumes[].hostPath", lambda path: path is not None, "hostPath volumes are not allowed"),
    replace(_PROC_MOUNT, exemption=USER_NAMESPACE),
)
RESTRICTED_CONTROLS: Final = (
    *COMMON_CONTROLS,
    _PROC_MOUNT,
    Control(
        f"{CONTAINERS}.securityContext.allowPrivilegeEscalation",
        lambda value: value is not False,
        "must be false",
        WINDOWS,
    ),
    Control(
        _security_context_paths("runAsUser"), lambda user: number(user) == 0, "must not be 0", USER_NAMESPACE
    ),
    Control(
        f"{_CAPABILITIES}.drop",
        lambda dropped: not isinstance(dropped, list) or "ALL" not in dropped,
        "must contain ALL",
        WINDOWS,
    ),
    Control(
        f"{_CAPABILITIES}.add[]",
        lambda added: isinstance(added, str) and added != "NET_BIND_SERVICE",
        "{} is not NET_BIND_SERVICE",
        WINDOWS,
    ),
)


def violations(
    spec: Mapping[str, Any], annotations: Mapping[str, str], level: Level, *, minor: int = LATEST
) -> Iterator[Violation]:
    """Yield a pod's violations of the standard `level`, as defined in Kubernetes version 1.`minor`."""
    if level == "privileged":
        return

    exemptions = _exemptions(spec, minor)
    for control in _controls(level, minor):
        if control.exemption in exemptions:
            continue
        for field, value in walk(spec, control.fields):
            if control.is_violation(value):
                yield field, control.message.format(value)
    yield from _apparmor_annotations(annotations)

    if level == "restricted":
        yield from _restricted_volumes(spec)
        if USER_NAMESPACE not in exemptions:
            yield from _run_as_non_root(spec)
        if WINDOWS not in exemptions:
            yield from _seccomp_profile(spec)


def _exemptions(spec: Mapping[str, Any], minor: int) -> set[str]:
    exemptions = set()
    if text(spec, "os", "name") == "windows":
        exemptions.add(WINDOWS)
    if spec.get("hostUsers") is False and minor >= 35:
        exemptions.add(USER_NAMESPACE)
    return exemptions


@cache
def _controls(level: Level, minor: int) -> Sequence[Control]:
    """Return the controls that a level has in Kubernetes version 1.`minor`."""
    all_versions = BASELINE_CONTROLS if level == "baseline" else RESTRICTED_CONTROLS
    controls = [control for control in all_versions if minor >= control.since]

    sysctls = SAFE_SYSCTLS
    if minor >= 37:
        sysctls |= SAFE_SYSCTLS_SINCE_37
    return (*controls, _one_of("securityContext.sysctls[].name", sorted(sysctls), or_empty=False))


def _apparmor_annotations(annotations: Mapping[str, str]) -> Iterator[Violation]:
    for key, value in annotations.items():
        allowed = value in ("", "runtime/default") or value.startswith("localhost/")
        if key.startswith(APPARMOR_ANNOTATION) and not allowed:
            yield f"metadata.annotations[{key}]", f"{value} is not runtime/default or localhost/*"


def _seccomp_profile(spec: Mapping[str, Any]) -> Iterator[Violation]:
    """Require a seccomp profile for every container, set either on the container or on the pod."""
    if text(spec, "securityContext", "seccompProfile", "type"):
        return
    for field, profile in walk(spec, f"{CONTAINERS}.securityContext.seccompProfile.type"):
        if not text(profile):
            yield field, "must be RuntimeDefault or Localhost"


def _restricted_volumes(spec: Mapping[str, Any]) -> Iterator[Violation]:
    for field, volume in entries(spec, "volumes[]"):
        for source in volume:
            if source != "name" and source not in RESTRICTED_VOLUMES:
                allowed = ", ".join(sorted(RESTRICTED_VOLUMES))
                yield f"{field}.{source}", f"the volume type must be one of {allowed}"


def _run_as_non_root(spec: Mapping[str, Any]) -> Iterator[Violation]:
    """Require runAsNonRoot for every container, set either on the container or on the pod."""
    pod_value = value_at(spec, "securityContext", "runAsNonRoot")
    if pod_value is False:
        yield "securityContext.runAsNonRoot", "must be true"
    for field, container_value in walk(spec, f"{CONTAINERS}.securityContext.runAsNonRoot"):
        if container_value is False or (container_value is None and pod_value is None):
            yield field, "must be true here or on the pod"
