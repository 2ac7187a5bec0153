"""Send a pull request's manifests to the clusters as a server-side dry run.

The workflow skips a region that the pull request adds, because it reads the fleet files of the base branch.
"""

from __future__ import annotations

import tempfile
from pathlib import Path

from charts_py.ci.job import novacron, program, variable
from charts_py.contract import path_checks
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import GENERATED
from charts_py.inputs.git import git_paths
from charts_py.kubectl import run_kubectl
from charts_py.synth.streams import print_output


def dry_run_regions() -> bool:
    """Check each region that has a context in `NOVACRON_KUBECONFIG`, and return whether all passed.

    The current directory is a checkout of the base branch, with the pull request's manifests on disk.
    """
    passed = True
    with tempfile.TemporaryDirectory() as private_directory:
        kubeconfig = Path(private_directory, "kubeconfig")
        kubeconfig.write_text(variable("NOVACRON_KUBECONFIG"), "utf-8")
        for region in _contexts(kubeconfig):
            directory = f"{GENERATED}/{region}"
            if path_checks.is_dir(Path(directory)) and git_paths(Path(), "ls-files", "--", directory):
                result = novacron(
                    "dry-run", region, "--context", region, variables={"KUBECONFIG": str(kubeconfig)}
                )
                passed &= result.returncode == 0
            else:
                print_output(
                    f"skipped {region}: it is not a region in both the base branch and the pull request"
                )
    return passed


def _contexts(kubeconfig: Path) -> list[str]:
    result = run_kubectl(
        program("kubectl"), f"--kubeconfig={kubeconfig}", "config", "get-contexts", "-o=name"
    )
    if result.returncode != 0:  # kubectl's message could quote the secret.
        raise UserError(
            "kubectl cannot read NOVACRON_KUBECONFIG. Store the text of a kubeconfig in that secret."
        )
    return result.stdout.splitlines()
