"""Entry point of `python -m tests.recovery`: run the backup and restore scenario and print a summary."""

import sys

from tests.harness.runner import main
from tests.recovery.scenario import run_recovery

if __name__ == "__main__":
    description = "Back a region up, lose it and restore it, with a real Velero on a real control plane."
    sys.exit(main("recovery", run_recovery, description))
