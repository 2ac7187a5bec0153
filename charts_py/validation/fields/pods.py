"""The constraints of a pod's spec: its volumes, scheduling, DNS and host settings."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import entries, integer, mappings, number, text
from charts_py.validation.fields.containers import CONTAINER, INIT_CONTAINER, SECURITY_CONTEXT
from charts_py.validation.fields.formats import (
    ABSOLUTE_PATH,
    DNS_LABEL,
    IP,
    LABEL_KEY,
    LABEL_VALUE,
    NAME,
    NOT_NEGATIVE,
    POSITIVE,
    RELATIVE_PATH,
    between,
    non_negative_quantity,
    one_of,
    or_empty,
    text_format,
)
from charts_py.validation.fields.shared import CLAIM_SPEC, LABEL_REQUIREMENT, REQUIREMENT, SELECTOR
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

_DEFAULT_GRACE_SECONDS: Final = 30

_ITEM: Final = Fields(not_empty("key", "path"), path=RELATIVE_PATH, mode=between(0, 0o777))
_NAMED_FILES: Final = Fields(required("name"), items=_ITEM)
_HOST_PATH_TYPES: Final = "DirectoryOrCreate Directory FileOrCreate File Socket CharDevice BlockDevice"
_VOLUME: Final = Fields(
    configMap=_NAMED_FILES,
    secret=Fields(required("secretName"), items=_ITEM),
    downwardAPI=Fields(items=_ITEM),
    emptyDir=Fields(sizeLimit=non_negative_quantity),
    ephemeral=Fields(required("volumeClaimTemplate"), volumeClaimTemplate=Fields(spec=CLAIM_SPEC)),
    hostPath=Fields(
        path=text_format(
            "path", "use a path without `..`", lambda path: path and ".." not in path.split("/")
        ),
        type=or_empty(one_of(*_HOST_PATH_TYPES.split())),
    ),
    nfs=Fields(not_empty("server"), path=ABSOLUTE_PATH),
    persistentVolumeClaim=Fields(not_empty("claimName")),
    projected=Fields(
        sources=Fields(
            configMap=_NAMED_FILES,
            secret=_NAMED_FILES,
            serviceAccountToken=Fields(
                not_empty("path"), path=RELATIVE_PATH, expirationSeconds=between(600, 2**32)
            ),
        )
    ),
)

_POD_TERM: Final = Fields(
    labelSelector=SELECTOR,
    namespaceSelector=SELECTOR,
    namespaces=DNS_LABEL,
    topologyKey=or_empty(LABEL_KEY),
    matchLabelKeys=LABEL_KEY,
    mismatchLabelKeys=LABEL_KEY,
)
_POD_AFFINITY: Final = Fields(
    requiredDuringSchedulingIgnoredDuringExecution=_POD_TERM,
    preferredDuringSchedulingIgnoredDuringExecution=Fields(podAffinityTerm=_POD_TERM),
)
_NODE_AFFINITY: Final = Fields(
    requiredDuringSchedulingIgnoredDuringExecution=Fields(
        nodeSelectorTerms=Fields(matchExpressions=LABEL_REQUIREMENT)
    ),
    preferredDuringSchedulingIgnoredDuringExecution=Fields(preference=Fields(matchExpressions=REQUIREMENT)),
)
_TOLERATION: Final = Fields(
    required_if("operator", (None, "Equal"), "key"),
    only_if("effect", ("NoExecute",), "tolerationSeconds"),
    key=or_empty(LABEL_KEY),
    value=LABEL_VALUE,
)
_SPREAD: Final = Fields(
    not_empty("topologyKey", "nodeAffinityPolicy", "nodeTaintsPolicy"),
    only_if("whenUnsatisfiable", ("DoNotSchedule",), "minDomains"),
    maxSkew=POSITIVE,
    minDomains=POSITIVE,
    labelSelector=SELECTOR,
    matchLabelKeys=LABEL_KEY,
)


def _host_ports_are_usable(spec: Section) -> Iterator[Invalid]:
    taken = set()
    for field, port in entries(spec, "containers[].ports[]"):
        host_port = number(port, "hostPort")
        if not host_port:
            continue
        address = text(port, "hostIP"), host_port, text(port, "protocol") or "TCP"
        if spec.get("hostNetwork") and host_port != port.get("containerPort"):
            yield Invalid(f"{field}.hostPort", "with hostNetwork, it must equal containerPort", "remove it")
        elif address in taken:
            yield Invalid(f"{field}.hostPort", f"the pod already uses {host_port}", "use another port")
        taken.add(address)


def _sleep_fits_grace_period(spec: Section) -> Iterator[Invalid]:
    grace = integer(spec, "terminationGracePeriodSeconds", default=_DEFAULT_GRACE_SECONDS)
    for index, container in enumerate(mappings(spec, "containers")):
        seconds = number(container, "lifecycle", "preStop", "sleep", "seconds")
        if seconds and seconds > grace:
            problem = f"{seconds} exceeds the grace period of {grace} seconds"
            yield Invalid(
                f"containers[{index}].lifecycle.preStop.sleep.seconds",
                problem,
                "raise terminationGracePeriodSeconds",
            )


POD_SPEC: Final = Fields(
    conflict("hostPID", True, "shareProcessNamespace", True),
    conflict("hostPID", True, "hostUsers", False),
    conflict("hostIPC", True, "hostUsers", False),
    required_if("dnsPolicy", ("None",), "dnsConfig.nameservers"),
    not_empty("preemptionPolicy"),
    _host_ports_are_usable,
    _sleep_fits_grace_period,
    containers=CONTAINER,
    initContainers=INIT_CONTAINER,
    ephemeralContainers=lambda entry: (
        Refusal("a manifest cannot add it", "use kubectl debug") if entry else None
    ),
    volumes=_VOLUME,
    affinity=Fields(nodeAffinity=_NODE_AFFINITY, podAffinity=_POD_AFFINITY, podAntiAffinity=_POD_AFFINITY),
    tolerations=_TOLERATION,
    topologySpreadConstraints=_SPREAD,
    securityContext=SECURITY_CONTEXT.extended(
        not_empty("fsGroupChangePolicy"),
        fsGroup=NOT_NEGATIVE,
        supplementalGroups=NOT_NEGATIVE,
        supplementalGroupsPolicy=one_of("Merge", "Strict"),
        seLinuxChangePolicy=one_of("Recursive", "MountOption"),
    ),
    activeDeadlineSeconds=POSITIVE,
    dnsConfig=Fields(nameservers=IP, options=Fields(required("name"))),
    hostAliases=Fields(ip=IP, hostnames=NAME),
    hostnameOverride=NAME,
    nodeName=or_empty(NAME),
    os=Fields(name=one_of("linux", "windows")),
    priorityClassName=or_empty(NAME),
    readinessGates=Fields(conditionType=LABEL_KEY),
    runtimeClassName=NAME,
    schedulingGates=Fields(name=LABEL_KEY),
    serviceAccountName=or_empty(NAME),
)
POD_SPEC_WITH_HOSTNAME: Final = POD_SPEC.extended(hostname=or_empty(DNS_LABEL), subdomain=or_empty(DNS_LABEL))
"""For every kind but a StatefulSet, whose controller overwrites these two fields."""
