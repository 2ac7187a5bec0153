"""Entry point for `cdk8s synth`: runs `novacron synth`, then copies the manifests for the cdk8s CLI."""

from __future__ import annotations

import contextlib
import os
import sys
from pathlib import Path

from charts_py.cli import main
from charts_py.contract.program.user_error import UserError
from charts_py.synth.streams import print_diagnostic


def _run() -> int:
    # The CLI deletes this directory before each run, which is why it is never generated/.
    output = os.environ.get("CDK8S_OUTDIR")
    if not output:
        return main(["synth"])
    # The CLI hides the standard output of an app, and with it the findings.
    with contextlib.redirect_stdout(sys.stderr):
        code = main(["synth"])
    if code != 0:
        return code
    from charts_py.synth.cdk8s_cli import REGION_VARIABLE, write_output

    try:
        write_output(Path(), Path(output), os.environ.get(REGION_VARIABLE))
    except UserError as error:
        print_diagnostic(str(error))
        return error.exit_code
    return 0


sys.exit(_run())
