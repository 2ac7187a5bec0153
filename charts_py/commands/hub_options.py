"""The arguments of the commands that access the cluster of Argo CD."""

from __future__ import annotations

import argparse

from charts_py.commands import ROOT_OPTION


def add_arguments(parser: argparse.ArgumentParser, *, timeout_help: str) -> None:
    parser.add_argument(
        "region",
        nargs="?",
        default="",
        metavar="REGION",
        help="with argocd.mode: per-cluster, the region or ENVIRONMENT/REGION (default: the hub)",
    )
    parser.add_argument(
        "--context",
        metavar="NAME",
        help="kubeconfig context of Argo CD's cluster (default: from the fleet file, or the current context)",
    )
    parser.add_argument(
        "--timeout",
        type=_seconds,
        default=3600,
        metavar="SECONDS",
        help=f"{timeout_help} (default: %(default)s)",
    )
    parser.add_argument("--json", action="store_true", help="print the result as JSON")
    parser.add_argument("--root", **ROOT_OPTION)


def _seconds(text: str) -> int:
    if not text.isdecimal():
        raise argparse.ArgumentTypeError(f"invalid value {text!r}: expected a number of seconds, such as 600")
    return int(text)
