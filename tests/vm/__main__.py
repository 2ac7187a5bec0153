"""`python -m tests.vm`: run the replication and failover scenarios on real VMs."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence
from importlib import import_module
from pathlib import Path

from tests.harness.processes import Supervisor
from tests.harness.report import Report
from tests.harness.runner import run_suite
from tests.vm.guest import build_guest, missing_requirements
from tests.vm.site import SCENARIOS, Site


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the selected scenarios. Return 1 if one failed, and 2 if none could be started."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.vm",
        description="Test replication and failover with real QEMU VMs.",
        epilog='example: python -m tests.vm --only "drill" --keep',
    )
    parser.add_argument(
        "--only", action="append", metavar="WORDS", help="run scenarios whose names contain this"
    )
    parser.add_argument("--keep", action="store_true", help="keep the directory with logs and disks")
    parser.add_argument("--list", action="store_true", help="list the scenarios")
    options = parser.parse_args(arguments)
    for module in sorted(Path(__file__).parent.glob("*_scenarios.py")):
        import_module(f"tests.vm.{module.stem}")
    selected = [name for name in SCENARIOS if not options.only or any(word in name for word in options.only)]
    if options.list or not selected:
        print("\n".join(SCENARIOS))
        return 0 if options.list else 2
    if reason := missing_requirements():
        print(f"error: {reason}", file=sys.stderr)
        return 2

    def run(supervisor: Supervisor, report: Report) -> None:
        guest_image = build_guest()
        for number, name in enumerate(selected):
            with supervisor.scope():
                site = Site(supervisor=supervisor, guest=guest_image, name=f"web-{number}")
                report.step(name, lambda site=site, name=name: SCENARIOS[name](site))

    return run_suite(run, {}, keep=options.keep)


if __name__ == "__main__":
    sys.exit(main())
