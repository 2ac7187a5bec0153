"""Find the provider, the Kubernetes version, the repository and its branch for `novacron init`."""

from __future__ import annotations

import argparse
import re
import shlex
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.clouds import CLOUDS
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema.patterns import GIT_URL, KUBE_CONTEXT, KUBERNETES
from charts_py.contract.schema.setting import matches
from charts_py.contract.third_party import KUBERNETES_VERSIONS, NEW_FLEET_KUBERNETES
from charts_py.contract.version_order import version_numbers
from charts_py.fleet.shared_file import environment_files
from charts_py.hub import controller
from charts_py.inputs.git import find_git_root, run_git
from charts_py.kubectl import Kubectl
from charts_py.resources.prerequisites.cluster_traits import NODES_PATH, VERSION_PATH, platform_selector
from charts_py.resources.prerequisites.prerequisites import AccessDenied
from charts_py.starter import cluster_defaults
from charts_py.starter.branches import Refs, read_refs
from charts_py.starter.target import Target

_ARGOCD_PATH: Final = "/api/v1/configmaps?fieldSelector=metadata.name%3Dargocd-cm"

_VERSION_MARKERS: Final = {"-eks-": "aws", "-gke.": "gcp"}
"""These identify a provider even if the cluster has no nodes yet."""
_PROVIDER_ID_SCHEMES: Final = {"aws": "aws", "gce": "gcp", "azure": "azure"}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--context",
        metavar="NAME",
        help="kubeconfig context of the first region. The fleet file records it, with the cluster's "
        "provider, Kubernetes version and add-ons "
        "(default: none; with --from-cluster, the current context)",
    )
    parser.add_argument(
        "--provider", choices=tuple(CLOUDS), help="cloud provider (default: from --context, otherwise none)"
    )
    parser.add_argument(
        "--kubernetes",
        metavar="VERSION",
        help=f"Kubernetes minor version (default: from --context, otherwise {NEW_FLEET_KUBERNETES})",
    )
    parser.add_argument(
        "--repo-url",
        metavar="URL",
        help="Git repository that Argo CD syncs (default: the URL of the remote origin, if there is one)",
    )


def find_target(arguments: argparse.Namespace) -> Target | None:
    """Return the target, or None if the fleet file exists or comes from a NovaCronCluster."""
    root: Path = arguments.folder
    if arguments.from_cluster is not None or environment_files(root / "fleet"):
        if arguments.provider or arguments.kubernetes or arguments.repo_url:
            raise UserError(
                "--provider, --kubernetes and --repo-url do not apply to an existing fleet or to "
                "--from-cluster; set the values in the fleet file"
            )
        return None

    kubectl = Kubectl(root, arguments.context) if arguments.context else None
    responses = kubectl.get_many(cluster_defaults.PATHS) if kubectl else {}
    version = arguments.kubernetes or text(responses.get(VERSION_PATH), "gitVersion") or NEW_FLEET_KUBERNETES
    target = Target(
        provider=arguments.provider or (detect_provider(responses) if responses else "none"),
        kubernetes=_minor_version(version),
        repo_url=_repo_url(root, arguments.repo_url),
        refs=read_refs(root),
        context=_recordable_context(arguments.context),
        responses=responses,
    )
    return _with_argocd(target, kubectl) if kubectl else target


def _recordable_context(context: str | None) -> str:
    """Return the context if a fleet file can have that name, and otherwise ""."""
    return context if context and matches(KUBE_CONTEXT, context) else ""


def _with_argocd(target: Target, kubectl: Kubectl) -> Target:
    installations = mappings(kubectl.get(_ARGOCD_PATH), "items")
    if len(installations) != 1:
        return target
    namespace = text(installations[0], "metadata", "namespace")
    version = controller.find_version(controller.find_container(namespace, kubectl.get), kubectl.get)
    return replace(target, argocd_namespace=namespace, argocd_version=version)


def notes(target: Target | None, arguments: argparse.Namespace) -> list[str]:
    """Return what was detected, and what the user must still do before Argo CD can sync."""
    if target is None or not (target.repo_url or target.responses):
        return []
    lines = [
        f"Provider {target.provider}, Kubernetes {target.kubernetes}, repository {target.repo_url or 'none'}."
    ]
    if not arguments.no_runtime:
        lines += _architecture_notes(target.responses)
    if target.repo_url:
        lines += _branch_notes(target.refs)
    if arguments.context and not target.context:
        lines.append(
            f"The context {arguments.context!r} was not recorded, because its name has special characters. "
            "Rename it with `kubectl config rename-context`, and set the region's `context`."
        )
    if not target.repo_url:
        lines.append("To deploy with Argo CD, set argocd.repoURL in the fleet file.")
    elif not target.argocd_namespace:
        command = (
            f"argocd cluster add {shlex.quote(arguments.context or 'CONTEXT')} --name {arguments.region}"
        )
        lines.append(f"Register the region's cluster in Argo CD: {command}")
        lines.append("Set argocd.context in the fleet file to the kubeconfig context of Argo CD's cluster.")
    return ["\n".join(lines)]


def _architecture_notes(responses: Mapping[str, object]) -> list[str]:
    if not responses:
        return []
    architecture = cluster_defaults.image_architecture(responses)
    if not architecture:
        return ["The nodes' CPU architecture was not detected. Set images.architecture in the fleet file."]

    lines = [f"Images will be built for {architecture} (images.architecture in the fleet file)."]
    selector = platform_selector(responses)
    if labels.ARCHITECTURE in selector:
        nodes = mappings(responses.get(NODES_PATH), "items")
        selected = sum(selector.items() <= mapping(node, "metadata", "labels").items() for node in nodes)
        lines.append(
            f"The cluster can mix architectures, so pods.nodeSelector limits the region to {architecture} "
            f"nodes (currently {selected} of {len(nodes)}). To use another architecture, change both keys."
        )
    return lines


def _branch_notes(refs: Refs) -> list[str]:
    branch = refs.default_branch
    lines = [f"Argo CD will track the branch {branch} (argocd.revision in the fleet file)."]
    if refs.current != branch:
        position = f"You are on {refs.current}" if refs.current else "HEAD is detached"
        lines.append(f"{position}, so merge your commit into {branch} before you connect Argo CD.")
    return lines


def detect_provider(responses: Mapping[str, object]) -> str:
    for marker, provider in _VERSION_MARKERS.items():
        if marker in text(responses.get(VERSION_PATH), "gitVersion"):
            return provider

    nodes = mappings(responses.get(NODES_PATH), "items")
    schemes = {text(node, "spec", "providerID").partition(":")[0] for node in nodes}
    providers = {_PROVIDER_ID_SCHEMES[scheme] for scheme in schemes if scheme in _PROVIDER_ID_SCHEMES}
    # A guess would select StorageClasses, which cannot be changed later.
    if isinstance(responses.get(NODES_PATH), AccessDenied):
        reason = "this context has no permission to list nodes"
    elif not nodes:
        reason = "the cluster has no nodes"
    elif len(providers) > 1:
        reason = f"the cluster has nodes on {' and '.join(sorted(providers))}"
    else:
        return providers.pop() if providers else "none"
    raise UserError(f"cannot detect the provider, because {reason}; pass --provider")


def _minor_version(version: str) -> str:
    minor = ".".join(map(str, version_numbers(version)[:2]))
    if not matches(KUBERNETES, minor):
        raise UserError(f"Kubernetes {version} is not supported; use {KUBERNETES_VERSIONS[0]} or newer")
    return minor


def _repo_url(root: Path, option: str | None) -> str:
    url = option or ""
    if option is None and (git_root := find_git_root(root)):
        # Unlike `git remote get-url`, this ignores the user's URL rewriting, which Argo CD does not have.
        url = run_git(git_root, "config", "remote.origin.url").stdout.decode(errors="replace").strip()

    # The URL is committed, so it must not contain a token or a password.
    url = re.sub(r"^https://[^/]*@", "https://", url)
    url = re.sub(r"^(ssh://[^/:@]*):[^/]*@", r"\1@", url)
    if matches(GIT_URL, url):
        return url
    if option:
        raise UserError("--repo-url: expected a URL that starts with https://, ssh://, git@ or file:///")
    return ""
