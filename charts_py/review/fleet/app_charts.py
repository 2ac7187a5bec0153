"""Find the unread values and the repeated keys in the `cdk8s.Helm` releases of a fleet's app.

Any value can be a credential, so no file records them. This check therefore runs in synth, not in the diff.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import Final

from charts_py.charts.manifests import HelmCall
from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.repository import APP
from charts_py.contract.risks import RiskRule
from charts_py.contract.settings.waiver import Waiver
from charts_py.contract.waivers import find_waiver, utc_today
from charts_py.inputs.git import find_git_root
from charts_py.renderers.cache import Cache
from charts_py.renderers.errors import NotRenderedError
from charts_py.renderers.repository import Repository
from charts_py.renderers.source import Request
from charts_py.renderers.tree import working_tree
from charts_py.review.unused_inputs.check import UnusedInput, find_unused_inputs
from charts_py.review.unused_inputs.model import SourceChange, SourceVersion
from charts_py.validation.schemas.served_apis import ADD_ON_PROJECTS, kind_apis

_UNSUPPORTED_FLAGS: Final = ("--set", "--post-renderer", "--username")


def helm_warnings(root: Path, calls: Sequence[HelmCall], waivers: Sequence[Waiver]) -> list[Finding]:
    git_root = (find_git_root(root) or root).resolve()
    tree = working_tree(git_root)
    cache = Cache(fetch=True, pinned_only=True)
    with Repository(git_root, tree, cache=cache, masks_random_values=True) as repository:
        changes = []
        failures: dict[str, NotRenderedError] = {}
        for call in calls:
            if not (call.values or _value_files(call)):
                continue
            name = f"cdk8s.Helm {call.construct}"
            try:
                _check_flags(call)
                source = SourceVersion(repository, _request(call, root, git_root))
                changes.append(_as_new_source(source, name, repeats_keys=call.repeats_keys))
            except NotRenderedError as error:
                failures.setdefault(name, error)
        unused = find_unused_inputs(changes)

    for change, failure in unused.failures:
        failures.setdefault(change.file, failure)
    unchecked = [UnusedInput(name, _not_checked(failure)) for name, failure in failures.items()]
    releases = {each.file for each in changes} | failures.keys()
    warnings = []
    for file, risk in (*unused.confirmed, *unchecked):
        if find_waiver(waivers, risk.rule, file, today=utc_today()):
            continue
        # A waiver names the release, or the path of a values file from the Git root.
        path = APP if file in releases else os.path.relpath(git_root / file, root.resolve())
        problem = risk.problem if path == file else f"{file}: {risk.problem}"
        warnings.append(replace(risk, problem=problem).in_file(path))
    return [*warnings, *map(synth_warning, replace(unused, failures=[]).notes)]


def _not_checked(error: NotRenderedError) -> Finding:
    # The app has rendered the chart, so this is a limit of the check.
    problem = f"its values were not checked ({error.reason.rstrip('.')})"
    return Finding(RiskRule.VALUE_UNUSED, problem, "check them yourself, and waive this warning")


def _check_flags(call: HelmCall) -> None:
    for flag in _UNSUPPORTED_FLAGS:
        if any(each.startswith(flag) for each in call.flags):
            raise NotRenderedError(f"the check does not support {flag}", "")


def _as_new_source(new: SourceVersion, name: str, *, repeats_keys: bool) -> SourceChange:
    """Describe a change that adds all of the release's values, but not the chart's defaults."""
    repository = new.repository
    base = repository.with_files({file.path: b"{}" for file in repository.value_files(new.source)})

    # The name counts as an input, so that a value of several regions needs an effect in only one.
    inputs = repository.find_inputs(new.request).paths | {name}
    change = SourceChange(old=None, new=new, base=base, file=name, inputs=inputs, is_confidential=True)
    # The output of a new source is needed only to name its repeated keys.
    return change.with_output(None, repository.render(new.request)) if repeats_keys else change


def _value_files(call: HelmCall) -> list[str]:
    files: list[str] = []
    for flag, following in pairwise((*call.flags, "")):
        name, _, value = flag.partition("=")
        if name in ("-f", "--values"):
            files += (value or following).split(",")
    return files


def _request(call: HelmCall, root: Path, git_root: Path) -> Request:
    """Describe the release as the source of an Application."""

    def in_git(path: str) -> str:
        return os.path.relpath(root.resolve() / path, git_root)

    if call.chart.startswith("oci://"):
        registry, _, name = call.chart.removeprefix("oci://").rpartition("/")
        chart = {"repoURL": registry, "chart": name, "targetRevision": call.version}
    elif call.repo:
        chart = {"repoURL": call.repo, "chart": call.chart, "targetRevision": call.version}
    else:
        chart = {"path": in_git(call.chart)}

    value_files = [f"$fleet/{in_git(path)}" for path in _value_files(call)]
    return Request(
        settings={**chart, "helm": {"valuesObject": call.values, "valueFiles": value_files}},
        sources=[{"ref": "fleet"}],
        application=call.release_name,
        namespace=call.namespace,
        kube_version=f"{call.kubernetes}.0",
        api_versions=kind_apis(call.kubernetes, ADD_ON_PROJECTS),
    )
