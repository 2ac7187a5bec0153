"""Spellings that Kubernetes itself prescribes. Every pattern is valid in ECMA 262 and in RE2."""

from __future__ import annotations

from typing import Final

DNS_LABEL: Final = r"^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"
"""RFC 1123 label: namespaces, services, regions."""

DNS_NAME: Final = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"
"""RFC 1123 subdomain: hosts and most object names."""

REGION_NAME: Final = r"^[a-z]([-a-z0-9]{0,29}[a-z0-9])?$"
"""A region: at most 31 characters, so that every name derived from it still fits a label."""

LABEL_VALUE: Final = r"^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$"

QUANTITY: Final = r"^[0-9]+(\.[0-9]{1,3})?(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei)?$"
"""A non-negative resource.Quantity without exponent notation."""

SEMVER: Final = r"^(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)(-[0-9A-Za-z.-]+)?$"

IMAGE: Final = r"^[a-z0-9][-a-z0-9._/:]*:[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}(@sha256:[0-9a-f]{64})?$"
"""A whole image reference with its tag."""

IMAGE_TAG: Final = r"^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$"
IMAGE_DIGEST: Final = r"^sha256:[0-9a-f]{64}$"
IMAGE_REGISTRY: Final = r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?(/[a-z0-9._-]+)*$"

CIDR: Final = (
    r"^([0-9]{1,3}(\.[0-9]{1,3}){3}/([0-9]|[12][0-9]|3[0-2])|[0-9a-f:]+/([0-9]{1,2}|1[01][0-9]|12[0-8]))$"
)
"""An IPv4 or IPv6 network in prefix notation; octets above 255 are refused by the API server."""

ENDPOINT: Final = r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?:[0-9]{1,5}$"
"""host:port, the host a DNS name or an IPv4 address."""

GIT_REVISION: Final = r"^[^\s~^:?*\[\\]+$"
"""A branch, tag or commit (git-check-ref-format)."""

GIT_DIRECTORY: Final = r"^(\.|\.?[A-Za-z0-9_-][^/\\]*(/\.?[A-Za-z0-9_-][^/\\]*)*)$"
"""A folder from the top of a Git repository, `.` for the top itself."""

GIT_URL: Final = r"^(https://|ssh://|git@|file:///)[^\s]+$"

HTTP_URL: Final = r"^https?://[a-zA-Z0-9.\[\]:-]+(/[^\s]*)?$"

CHART_REPOSITORY: Final = r"^(https?|oci)://[a-zA-Z0-9.\[\]:-]+(/[^\s@?#]*)?$"
"""A Helm repository or OCI registry path, without credentials."""

SINGLE_LINE: Final = r"^[^\x00-\x1f\x7f]*$"

DATE: Final = r"^[0-9]{4}-[0-9]{2}-[0-9]{2}$"

BUCKET: Final = r"^[a-z0-9][-a-z0-9._]{1,61}[a-z0-9]$"
"""An object store bucket, in the spelling that every provider takes."""

AZURE_ACCOUNT: Final = r"^[a-z0-9]{3,24}$"

GOOGLE_PROJECT: Final = r"^[a-z][-a-z0-9]{4,28}[a-z0-9]$"
"""The id of a project of Google Cloud."""

SECRET_PREFIX: Final = r"^[A-Za-z0-9][-_A-Za-z0-9]*$"
"""What the names of secrets may begin with in every cloud."""

PERIOD: Final = r"^[1-9][0-9]{0,3}[mhd]$"
"""Minutes, hours or days."""

UUID: Final = r"^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$"

CONTINENT: Final = r"^(AF|AN|AS|EU|NA|OC|SA)$"
"""A continent, as Route 53 spells it."""
AWS_REGION: Final = r"^[a-z]+(-[a-z]+)+-[0-9]+$"
AWS_ROLE: Final = r"^arn:aws[-a-z]*:iam::[0-9]{12}:role/[A-Za-z0-9+=,.@_/-]+$"

NODE_GROUP: Final = r"^[A-Za-z0-9]([-A-Za-z0-9_.]{0,253}[A-Za-z0-9])?$"
"""An Auto Scaling group of AWS, or an object of Kubernetes."""

RULE_ID: Final = r"^[a-z][a-z0-9-]*$"
"""A rule of the tree's checks, in kebab case."""

PRICE: Final = r"^[0-9]{1,9}(\.[0-9]{1,9})?$"

CURRENCY: Final = r"^[A-Z]{3}$"
"""ISO 4217."""

KEY_PREFIX: Final = r"^([^%\s]|%[0-9A-Fa-f]{2})*$"
"""What keys of consensus begin with, percent-encoded."""

VM_NAME_GLOB: Final = r"^[^/\x00-\x1f\x7f]{1,200}$"
"""The name of a VM, or a pattern of shells for several."""
