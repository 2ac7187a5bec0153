"""Refuse the fleet files that can be read, but whose manifests would not work. No I/O.

Reading a fleet file does not apply these rules, because `novacron release`, `novacron diff` and
`novacron restore` read files that an earlier release accepted.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from charts_py.contract.finding import Finding
from charts_py.fleet.check import FleetSource
from charts_py.fleet.copied_values import copied_value_errors
from charts_py.fleet.databases.problems import database_errors
from charts_py.fleet.merge import setting_path
from charts_py.fleet.version_rules import version_problems


def generation_problems(files: Iterable[FleetSource]) -> list[Finding]:
    problems = []
    for file in files:
        problems += version_problems([file])
        problems += database_errors([file])
        problems += copied_value_errors(file)
        problems += _untrusted_vm_targets(file)
    return problems


def _untrusted_vm_targets(file: FleetSource) -> Iterator[Finding]:
    regions = file.environment.regions
    for target in regions:
        if target.security.certificates != "self-signed":
            continue
        senders = [region.name for region in regions for vms in region.vms or () if vms.to == target.name]
        if senders:
            message = (
                f"the self-signed CA of {target.name} rejects the certificates of {senders[0]}, so its VMs "
                "would never be replicated; use cert-manager in both, with issuers that share one root CA"
            )
            path = setting_path(file.root, target.position, ("security", "certificates"))
            yield file.problem(path, message)
