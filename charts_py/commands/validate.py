"""`novacron validate`: validate any directory of rendered manifests."""

from __future__ import annotations

import argparse
from pathlib import Path

from charts_py.commands import cluster_option, exit_codes, fetch_option
from charts_py.contract import path_checks
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.schema.patterns import KUBERNETES
from charts_py.contract.schema.setting import matches
from charts_py.contract.third_party import KUBERNETES_VERSIONS
from charts_py.synth.streams import print_diagnostic, print_json, print_output
lazy from charts_py.argocd_repository.step1_git_tree.snapshot import Snapshot
lazy from charts_py.argocd_repository.validation import diagnostic_formats
lazy from charts_py.argocd_repository.validation.validate import STYLE_RULES, validate_directory
lazy from charts_py.fleet.warnings import newer_kubernetes_message
lazy from charts_py.validation.checks.registry import RULE_DOCS
lazy from charts_py.validation.checks.rule import unknown_rule_message
lazy from charts_py.validation.schemas import bundled

HELP = "validate a directory's manifests, kustomizations and charts against their schemas and each other"
EXAMPLE = "novacron validate rendered"
EXIT_CODES = (exit_codes.failed_if("a finding has at least the severity of --fail-on"),)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("directory", type=Path, metavar="DIR", help="the directory of the manifests")
    parser.add_argument(
        "--kubernetes",
        metavar="VERSION",
        default=Region.kubernetes,
        help=f"the Kubernetes version of the clusters (default: {Region.kubernetes})",
    )
    cluster_option.add_argument(parser)
    fetch_option.add_argument(parser)
    parser.add_argument(
        "--schemas",
        type=Path,
        metavar="DIR",
        help="a directory with the CRDs of kinds that the manifests use but do not define",
    )
    parser.add_argument(
        "--ignore",
        action="append",
        default=[],
        metavar="RULE",
        help="drop the findings of a rule that novacron rules lists. Can be repeated",
    )
    parser.add_argument(
        "--style",
        action="store_true",
        help="also warn about missing probes, resource requests, preStop hooks and Pod Security levels",
    )
    parser.add_argument(
        "--fail-on",
        choices=("warning", "error", "never"),
        default="error",
        help="exit with status 1 if a finding has at least this severity (default: error)",
    )
    output_format = parser.add_mutually_exclusive_group()
    output_format.add_argument("--github", action="store_true", help="print annotations for GitHub Actions")
    output_format.add_argument("--sarif", action="store_true", help="print a SARIF 2.1.0 log")
    output_format.add_argument("--json", action="store_true", help="print the findings as JSON")


def run(arguments: argparse.Namespace) -> int:
    _check_arguments(arguments)
    snapshot = Snapshot.of_working_tree(arguments.directory)
    validation = validate_directory(
        snapshot,
        cluster_option.clusters_by_path(arguments.cluster, Path(), snapshot),
        kubernetes=arguments.kubernetes,
        schemas=arguments.schemas or bundled.SCHEMAS,
        cache=fetch_option.cache(fetch=arguments.fetch),
        ignored_rules={*arguments.ignore, *(() if arguments.style else STYLE_RULES)},
        full=arguments.json or arguments.sarif,
    )
    if arguments.json:
        print_json(diagnostic_formats.to_json(validation))
    elif arguments.sarif:
        print_json(diagnostic_formats.to_sarif(validation))
    elif arguments.github:
        print_output("\n".join(diagnostic_formats.github_lines(validation)))
    else:
        print_output("\n".join(diagnostic_formats.text_lines(validation)))
    failing = {"warning": ("warning", "error"), "error": ("error",), "never": ()}[arguments.fail_on]
    failed = any(finding.severity in failing for finding in validation.findings)
    return exit_codes.CHECK_FAILED if failed else exit_codes.OK


def _check_arguments(arguments: argparse.Namespace) -> None:
    if not matches(KUBERNETES, arguments.kubernetes):
        raise UserError(
            f"--kubernetes {arguments.kubernetes}: pass a minor version, {KUBERNETES_VERSIONS[0]} or later"
        )
    if warning := newer_kubernetes_message(arguments.kubernetes):
        print_diagnostic(f"warning: {warning}")

    for directory in filter(None, (arguments.directory, arguments.schemas)):
        if not path_checks.is_dir(directory):
            raise UserError(f"{directory} is not a directory; name the directory that contains the files")
    for rule in arguments.ignore:
        if rule not in RULE_DOCS:
            raise UserError(f"--ignore: {unknown_rule_message(rule, RULE_DOCS)}")
