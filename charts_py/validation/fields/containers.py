"""The constraints of a container."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import entries, mapping, texts, value_at
from charts_py.contract.schema.quantity import is_smaller
from charts_py.validation.fields.formats import (
    DATA_KEY,
    INT32,
    NAME,
    NOT_NEGATIVE,
    PORT,
    PORT_NAME,
    RELATIVE_PATH,
    SECONDS,
    between,
    matching,
    one_of,
    or_empty,
    port_or_name,
    text_format,
)
from charts_py.validation.fields.table import (
    Fields,
    Invalid,
    Refusal,
    Section,
    conflict,
    not_empty,
    only_if,
    required,
    required_if,
)

_PROFILE: Final = Fields(only_if("type", ("Localhost",), "localhostProfile"))
SECURITY_CONTEXT: Final = Fields(
    runAsUser=NOT_NEGATIVE,
    runAsGroup=NOT_NEGATIVE,
    seccompProfile=_PROFILE.extended(localhostProfile=RELATIVE_PATH),
    appArmorProfile=_PROFILE.extended(required_if("type", ("Localhost",), "localhostProfile")),
)
"""The fields that pods and containers share."""

_HEADER_NAME: Final = text_format("header name", "use letters, digits and `-`", matching("[-A-Za-z0-9]+"))
_HANDLER: Final = Fields(
    exec=Fields(required("command")),
    httpGet=Fields(port=port_or_name, httpHeaders=Fields(name=_HEADER_NAME)),
    tcpSocket=Fields(port=port_or_name),
    grpc=Fields(port=PORT),
    sleep=Fields(seconds=SECONDS),
)
_PROBE: Final = _HANDLER.extended(
    initialDelaySeconds=INT32,
    periodSeconds=INT32,
    timeoutSeconds=INT32,
    failureThreshold=INT32,
    successThreshold=INT32,
)
_RESTARTING_PROBE: Final = _PROBE.extended(
    successThreshold=between(0, 1), terminationGracePeriodSeconds=between(1, 2**63 - 1)
)

_POD_FIELD: Final = text_format(
    "field of the downward API",
    "use a field such as metadata.name, spec.nodeName or status.podIP",
    matching(
        r"metadata\.(name|namespace|uid|(labels|annotations)\['.+'\])"
        r"|spec\.(nodeName|host|serviceAccountName)|status\.(host|pod)IPs?",
        max_length=400,
    ),
)
_RESOURCE_FIELD: Final = text_format(
    "resource",
    "use a resource such as limits.memory",
    matching(r"(limits|requests)\.(cpu|memory|ephemeral-storage|hugepages-.+)"),
)
_KEY_REFERENCE: Final = Fields(required("name"), name=or_empty(NAME), key=DATA_KEY)
_VALUE_SOURCE: Final = Fields(
    configMapKeyRef=_KEY_REFERENCE,
    secretKeyRef=_KEY_REFERENCE,
    fieldRef=Fields(fieldPath=_POD_FIELD, apiVersion=or_empty(one_of("v1"))),
    resourceFieldRef=Fields(resource=_RESOURCE_FIELD),
)


def _name_prefix(value: object) -> Refusal | None:
    """The API server checks the name in `envFrom` as a prefix, which may end with a hyphen."""
    return None if not value or str(value).endswith("-") else NAME(value)


_ENV_SOURCE: Final = Fields(required("name"), name=_name_prefix)


def _readiness_has_no_grace_period(probe: Section) -> Iterator[Invalid]:
    if probe.get("terminationGracePeriodSeconds") is not None:
        yield Invalid(
            "terminationGracePeriodSeconds", "a readiness probe stops no container", "remove the field"
        )


def _sys_admin_can_escalate(context: Section) -> Iterator[Invalid]:
    if context.get("allowPrivilegeEscalation") is False and "CAP_SYS_ADMIN" in texts(
        context, "capabilities", "add"
    ):
        problem = "CAP_SYS_ADMIN conflicts with allowPrivilegeEscalation: false"
        yield Invalid("allowPrivilegeEscalation", problem, "remove one of them")


def _propagation_is_privileged(container: Section) -> Iterator[Invalid]:
    for field, mount in entries(container, "volumeMounts[]"):
        if mount.get("mountPropagation") == "Bidirectional" and not value_at(
            container, "securityContext", "privileged"
        ):
            problem = "Bidirectional needs a privileged container"
            yield Invalid(f"{field}.mountPropagation", problem, "use HostToContainer, or set privileged")


def _extended_resources_have_limits(resources: Section) -> Iterator[Invalid]:
    for name, request in mapping(resources, "requests").items():
        if name.startswith("hugepages-") or ("/" in name and "kubernetes.io/" not in name):
            limit = value_at(resources, "limits", name)
            if limit is None or is_smaller(request, limit):
                yield Invalid("limits", f"{name} cannot be overcommitted", "set its limit to its request")


CONTAINER: Final = Fields(
    required("image"),
    not_empty("restartPolicy"),
    _propagation_is_privileged,
    ports=Fields(name=or_empty(PORT_NAME)),
    env=Fields(valueFrom=_VALUE_SOURCE),
    envFrom=Fields(configMapRef=_ENV_SOURCE, secretRef=_ENV_SOURCE),
    resources=Fields(_extended_resources_have_limits),
    resizePolicy=Fields(
        resourceName=one_of("cpu", "memory"), restartPolicy=one_of("NotRequired", "RestartContainer")
    ),
    restartPolicyRules=Fields(required("exitCodes")),
    readinessProbe=_PROBE.extended(_readiness_has_no_grace_period),
    livenessProbe=_RESTARTING_PROBE,
    startupProbe=_RESTARTING_PROBE,
    lifecycle=Fields(postStart=_HANDLER, preStop=_HANDLER),
    volumeMounts=Fields(
        not_empty("mountPath", "mountPropagation"),
        subPath=RELATIVE_PATH,
        subPathExpr=RELATIVE_PATH,
        recursiveReadOnly=one_of("Disabled", "IfPossible", "Enabled"),
    ),
    securityContext=SECURITY_CONTEXT.extended(
        conflict("privileged", True, "allowPrivilegeEscalation", False),
        _sys_admin_can_escalate,
        procMount=one_of("Default", "Unmasked"),
    ),
)
INIT_CONTAINER: Final = CONTAINER.extended(
    only_if(
        "restartPolicy",
        ("Always",),
        "lifecycle.postStart",
        "lifecycle.preStop",
        "livenessProbe",
        "readinessProbe",
        "startupProbe",
    )
)
