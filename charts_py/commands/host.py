"""`novacron host`: print the enrollment bundle that lets a hypervisor host replicate its VMs to a region."""

from __future__ import annotations

import argparse
import base64
import shlex
import sys
from collections.abc import Mapping, Sequence
from typing import Any

from charts_py import contexts
from charts_py.commands import ROOT_OPTION, exit_codes
from charts_py.contract import names
from charts_py.contract.access.certificates import agent_name
from charts_py.contract.accessors import mapping, mappings
from charts_py.contract.processes.host_enrollment import EnrollmentBundle
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.fleet.find_region import FLEET_DIR
from charts_py.fleet.read import SUFFIX, read_regions
from charts_py.kubectl import Kubectl
from charts_py.resources.prerequisites.prerequisites import AccessDenied
from charts_py.synth.streams import print_output

HELP = "print an enrollment bundle (certificate and endpoint) for a hypervisor host"
EXAMPLE = "novacron host kvm-1.example --context us-east-1 | ssh root@kvm-1.example dwcp join"
EXIT_CODES = (exit_codes.failed_if("the cluster does not have the host's certificate yet"),)


class HostNotReadyError(UserError):
    """The host's certificate is still being issued, or the manifests are not deployed."""

    exit_code = exit_codes.CHECK_FAILED


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "host", metavar="HOST", help="the host's name, as listed in `store.hosts` in the fleet file"
    )
    parser.add_argument(
        "--region", metavar="NAME", help="the region; required if several regions list this host"
    )
    parser.add_argument(
        "--environment",
        metavar="NAME",
        help="the environment; required if several environments list this host",
    )
    parser.add_argument(
        "--context",
        metavar="NAME",
        help="kubeconfig context (default: from the fleet file, or the current context)",
    )
    parser.add_argument("--root", **ROOT_OPTION)


def run(arguments: argparse.Namespace) -> int:
    host: str = arguments.host
    if sys.stdout.isatty():
        raise UserError(
            "the bundle contains a private key, so it is not printed to a terminal. Pipe it to the host: "
            f"novacron host {host} | ssh root@{host} dwcp join"
        )
    regions = read_regions(arguments.root / FLEET_DIR)
    region = region_for_host(regions, host, arguments.region, arguments.environment)
    receiver = region.network.dwcp_endpoint
    if receiver is None:
        raise UserError(
            f"{region.path} has no endpoint that hosts can connect to. Set one in {_fleet_file(region)}:\n"
            f"  - name: {region.name}\n    network: {{dwcpEndpoint: 'HOST:8888'}}"
        )
    print_output(
        EnrollmentBundle(
            host=host,
            receiver=receiver,
            region=agent_name(region.environment, region.name),
            files=_read_tls_files(
                contexts.for_region(arguments.root, region, arguments.context, or_current=True), region, host
            ),
        ).serialize()
    )
    return exit_codes.OK


def region_for_host(
    regions: Sequence[Region], host: str, name: str | None, environment: str | None
) -> Region:
    """Return the region whose `store.hosts` lists the host.

    Raises:
        UserError: No region matches, or several do. The message says which setting or option to add.
    """
    candidates = [
        each for each in regions if name in (None, each.name) and environment in (None, each.environment)
    ]
    if not candidates:
        paths = ", ".join(each.path for each in regions)
        raise UserError(f"no region matches --environment and --region; available regions: {paths}")
    if not any(region.runtime for region in candidates):
        raise UserError(
            f"{candidates[0].path} has no replica store, because its fleet file sets runtime: false"
        )
    matches = [each for each in candidates if host in [one.name for one in each.store.hosts]]
    if len(matches) == 1:
        return matches[0]
    if matches:
        paths = ", ".join(each.path for each in matches)
        raise UserError(
            f"{host} is listed in several regions ({paths}); select one with --region and --environment"
        )
    file, name = "a region's fleet file", "REGION"
    if len(candidates) == 1:
        file, name = _fleet_file(candidates[0]), candidates[0].name
    raise UserError(
        f"no region lists the host {host}. Add it to {file}, run novacron synth, and deploy the "
        f"change:\n  - name: {name}\n    store:\n      hosts:\n        - name: {host}"
    )


def _fleet_file(region: Region) -> str:
    return f"{FLEET_DIR}/{region.environment}{SUFFIX}"


def _read_tls_files(kubectl: Kubectl, region: Region, host: str) -> Mapping[str, str]:
    region_path = f"/apis/{names.API_VERSION}/namespaces/{names.NAMESPACE}/novacronregions/{region.name}"
    spec = mapping(_get_object(kubectl, region_path, "its NovaCronRegion"), "spec")
    if spec.get("cluster") != region.environment:
        raise UserError(
            f"context {kubectl.context} does not point to the cluster of {region.path}. Select the right "
            "one with --context"
        )
    by_operator = region.security.certificates != "cert-manager"
    secret = names.DWCP_HOSTS if by_operator else names.host_secret(host)
    secret_path = f"/api/v1/namespaces/{names.NAMESPACE}/secrets/{secret}"
    data = mapping(_get_object(kubectl, secret_path, f"the Secret {secret}"), "data")
    keys = [names.host_file(host, file) if by_operator else file for file in names.TLS_FILES]
    if all(data.get(key) for key in keys):
        return {
            file: base64.b64decode(data[key]).decode()
            for file, key in zip(names.TLS_FILES, keys, strict=True)
        }
    if host not in [each["name"] for each in mappings(spec, "store", "hosts")]:
        raise HostNotReadyError(
            f"the cluster of {region.path} does not list the host {host} yet. Deploy the regenerated "
            "manifests first"
        )
    diagnostic_command = (
        f"kubectl get novacronregion {region.name} -n {names.NAMESPACE}"
        if by_operator
        else f"kubectl describe certificate {secret} -n {names.NAMESPACE}"
    )
    raise HostNotReadyError(
        f"{host} has no certificate yet. It is normally issued within a minute; "
        f"otherwise `{diagnostic_command} --context {shlex.quote(kubectl.context)}` shows the reason"
    )


def _get_object(kubectl: Kubectl, path: str, description: str) -> Mapping[str, Any] | None:
    response = kubectl.get(path)
    if isinstance(response, AccessDenied):
        raise UserError(
            f"context {kubectl.context} is not permitted to read {description}. You must be a cluster "
            "administrator or a member of a group in `access.breakGlass`"
        )
    return response if isinstance(response, dict) else None
