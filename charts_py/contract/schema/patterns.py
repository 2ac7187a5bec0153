"""Regular expressions for the values of settings. Every pattern is valid in both ECMA 262 and RE2."""

from __future__ import annotations

from typing import Final

DNS_LABEL: Final = r"^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"
"""RFC 1123 label: namespaces, services, regions."""

KIND: Final = r"^[A-Za-z][A-Za-z0-9]*$"

DNS_NAME: Final = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
"""RFC 1123 subdomain: hosts and most object names."""

REGION_NAME: Final = r"^[a-z]([-a-z0-9]{0,29}[a-z0-9])?$"
"""A region name. It has at most 31 characters, so that every name derived from it fits in a DNS label."""

LABEL_VALUE: Final = r"^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$"

QUANTITY: Final = r"^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$"
"""A non-negative resource.Quantity without exponent notation."""

SEMVER: Final = r"^(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)(-[0-9A-Za-z.-]+)?$"

CHART_VERSION: Final = r"^v?[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?(\+[0-9A-Za-z.-]+)?$"
"""One version of a Helm chart. Helm treats any other text as a range."""

CHART_NAME: Final = r"^[A-Za-z0-9][-A-Za-z0-9_.]*$"

HELM_RELEASE: Final = r"^[a-z]([-a-z0-9]{0,51}[a-z0-9])?$"

KUBERNETES: Final = r"^1\.(3[3-9]|[4-9][0-9])$"
"""A minor version of Kubernetes, from the first of `third_party.KUBERNETES_VERSIONS` onward."""

IMAGE: Final = r"^[a-z0-9][-a-z0-9._/:]*:[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}(@sha256:[0-9a-f]{64})?$"
"""A full container image reference with a tag."""

IMAGE_TAG: Final = r"^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$"
IMAGE_DIGEST: Final = r"^sha256:[0-9a-f]{64}$"
IMAGE_REGISTRY: Final = r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?(/[a-z0-9._-]+)*$"

CIDR: Final = (
    r"^([0-9]{1,3}(\.[0-9]{1,3}){3}/([0-9]|[12][0-9]|3[0-2])|[0-9a-f:]+/([0-9]{1,2}|1[01][0-9]|12[0-8]))$"
)
"""An IPv4 or IPv6 network. The pattern allows octets above 255, which the API server rejects."""

ENDPOINT: Final = r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?:[0-9]{1,5}$"
"""`host:port`, where the host is a DNS name or an IPv4 address."""

GIT_REVISION: Final = r"^[^\s~^:?*\[\\]+$"
"""A branch, tag or commit (git-check-ref-format)."""

GIT_DIRECTORY: Final = r"^(\.|\.?[A-Za-z0-9_-][^/\\]*(/\.?[A-Za-z0-9_-][^/\\]*)*)$"
"""A directory relative to the root of a Git repository, or `.` for the root."""

GIT_URL: Final = r"^(https://|ssh://|git@|file:///)[^\s]+$"

HTTP_URL: Final = r"^https?://[a-zA-Z0-9.\[\]:-]+(/[^\s]*)?$"

CHART_REPOSITORY: Final = r"^(https?|oci)://[a-zA-Z0-9.\[\]:-]+(/[^\s@?#]*)?$"
"""A Helm repository or OCI registry path, without credentials."""

KUBE_CONTEXT: Final = r"^[A-Za-z0-9_][A-Za-z0-9_@%+=:,./-]*$"
"""A kubeconfig context, such as an EKS ARN, that needs no quoting in a shell or in an alert's template."""

SINGLE_LINE: Final = r"^[^\x00-\x1f\x7f]*$"

DATE: Final = r"^[0-9]{4}-[0-9]{2}-[0-9]{2}$"

UTC_TIME: Final = r"^[0-9]{4}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])T([01][0-9]|2[0-3])(:[0-5][0-9]){2}Z$"
"""An RFC 3339 time in UTC, in whole seconds."""

BUCKET: Final = r"^[a-z0-9][-a-z0-9._]{1,61}[a-z0-9]$"
"""A bucket name that every object storage provider accepts."""

AZURE_ACCOUNT: Final = r"^[a-z0-9]{3,24}$"

GOOGLE_PROJECT: Final = r"^[a-z][-a-z0-9]{4,28}[a-z0-9]$"

SECRET_PREFIX: Final = r"^[A-Za-z0-9][-_A-Za-z0-9]*$"
"""A prefix for secret names that is valid in every cloud's secret store."""

PERIOD: Final = r"^[1-9][0-9]{0,3}[mhd]$"
"""A duration in minutes, hours or days."""

DURATION: Final = r"^[0-9]{1,4}[smhd]$"
"""A duration in seconds, minutes, hours or days, which can be zero."""

WALL_CLOCK_TIME: Final = (
    r"^(2[0-9]{3}-[0-9]{2}-[0-9]{2}|Mon|Tue|Wed|Thu|Fri|Sat|Sun) ([01][0-9]|2[0-3]):[0-5][0-9]$"
)
"""A date or a weekday, and a time of day."""

TIME_ZONE: Final = r"^(UTC|[A-Z][A-Za-z]+(/[A-Z][-+_A-Za-z0-9]*){1,2})$"

CLUSTER_ADDRESS: Final = r"^(https?://|arn:)[-A-Za-z0-9._:/\[\]]+$"
"""The `server` of a cluster in Argo CD. The managed Argo CD of EKS uses the cluster's ARN."""

UUID: Final = r"^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$"

CONTINENT: Final = r"^(AF|AN|AS|EU|NA|OC|SA)$"
"""A Route 53 continent code."""
AWS_REGION: Final = r"^[a-z]+(-[a-z]+)+-[0-9]+$"
AWS_ROLE: Final = r"^arn:aws[-a-z]*:iam::[0-9]{12}:role/[A-Za-z0-9+=,.@_/-]+$"

NODE_GROUP: Final = r"^[A-Za-z0-9]([-A-Za-z0-9_.]{0,253}[A-Za-z0-9])?$"
"""The name of an AWS Auto Scaling group or of a Kubernetes object."""

RULE_ID: Final = r"^[a-z][a-z0-9-]*$"

PRICE: Final = r"^[0-9]{1,9}(\.[0-9]{1,9})?$"

CURRENCY: Final = r"^[A-Z]{3}$"
"""An ISO 4217 currency code."""

KEY_PREFIX: Final = r"^([^%\s]|%[0-9A-Fa-f]{2})*$"
"""A percent-encoded prefix of etcd keys."""

VM_NAME_GLOB: Final = r"^[^/\x00-\x1f\x7f]{1,200}$"
"""A VM name, or a shell pattern that matches several VMs."""
