"""The file that stops an Application that still follows the branch when its layer gets a gate.

Such an Application reads each commit on its own, so only the commit's content can hold it. Argo CD cannot
evaluate this file, and therefore syncs nothing. The rollout's version of the Application excludes the file,
and has to pass the gates like any other release.

The exclusion also applies to an override's commit. The file stays until `--forget-removed`, and
`novacron diff` recognizes it by its exact `error` statement.
"""

from __future__ import annotations

from typing import Final

NAME: Final = "gate.jsonnet"
"""Argo CD reads Jsonnet, and kubectl does not."""

PROGRAM: Final = (
    "// `novacron synth --forget-removed` deletes this file. First let the rollout reach every region.\n"
    'error "this Application waits until its rollout passes a new order, approval or freeze; '
    'run `novacron status`"\n'
)
