"""Find the generated files that Git ignores. They would never be committed, so Argo CD would not see them."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterable, Sequence
from pathlib import Path

from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.program.wording import pluralize
from charts_py.contract.repository import ARGOCD, GENERATED
from charts_py.inputs.git import find_git_root, run_git
from charts_py.output.generator_version import VERSION_FILE
from charts_py.output.index import is_index
from charts_py.output.write_plan import WritePlan


def find_ignored(root: Path, plans: Iterable[WritePlan]) -> list[str]:
    """Return the ignored files of these plans that are on disk. Git never ignores a file that it tracks."""
    if find_git_root(root) is None or shutil.which("git") is None:
        return []
    options = ("-z", "--others", "--ignored", "--exclude-standard")
    ignored = os.fsdecode(run_git(root, "ls-files", *options, "--", GENERATED, ARGOCD).stdout).split("\0")[
        :-1
    ]
    # If Git ignores the sources too, the fleet is not a part of the repository around it.
    if not ignored or run_git(root, "check-ignore", "--quiet", "fleet").returncode == 0:
        return []

    generated = {VERSION_FILE}
    for plan in plans:
        generated.update(f"{plan.output_dir}/{path}" for path in plan.desired)
    return [path for path in ignored if path in generated or is_index(path)]


def ignored_warning(root: Path, ignored: Sequence[str]) -> Finding:
    rule = os.fsdecode(run_git(root, "check-ignore", "--verbose", ignored[0]).stdout).partition("\t")[0]
    return synth_warning(
        f"Git ignores {pluralize(len(ignored), 'generated file')}, such as {ignored[0]}, because of {rule}. "
        f"Remove that rule, or add !/{GENERATED}/** and !/{ARGOCD}/** to the fleet's .gitignore."
    )
