"""The arguments of the commands that compare one region with its running cluster."""

from __future__ import annotations

import argparse
from pathlib import Path

from charts_py.commands import ROOT_OPTION
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.fleet.read import read_regions


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "region",
        nargs="?",
        default="",
        metavar="REGION",
        help="the region, or ENVIRONMENT/REGION if its name is ambiguous (default: the only region)",
    )
    parser.add_argument(
        "--context",
        metavar="NAME",
        help="kubeconfig context (default: from the fleet file, or the current context)",
    )
    parser.add_argument("--json", action="store_true", help="print the result as JSON")
    parser.add_argument("--root", **ROOT_OPTION)


def select_region(root: Path, name: str, *, option: str = "") -> Region:
    """Return the region `REGION` or `ENVIRONMENT/REGION`. An empty name selects the fleet's only region.

    `option` is the option that supplied the name, as a prefix for error messages.
    """
    regions = read_regions(root / "fleet")
    matching = [each for each in regions if name in ("", each.name, each.path)]
    if len(matching) == 1:
        return matching[0]
    problem = f"region {name} exists in several environments" if matching else f"region {name} does not exist"
    available = ", ".join(each.path for each in regions)
    remedy = f"specify {option.replace(':', '')}ENVIRONMENT/REGION, one of: {available}"
    raise UserError(f"{option}{problem if name else 'the fleet has several regions'}; {remedy}")
