"""Aliases and durations are accepted, and the option prefixes of earlier releases keep their meaning."""

import json
import shlex

import pytest

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli import dwcp, runtime
from dwcp_runtime.cli.shared import transfer_options
from dwcp_runtime.cli.vms import drill
from tests.released.data import HERE

API = "--api https://api.example --token-file token"

BEFORE_STABLE_PREFIXES = ("cd5e7a1", "954639e", "d8ca56b")
"""Release c649cb1 made some of their prefixes ambiguous, such as `--t` for `--tls`."""


def released_options():
    """Yield each distinct list of options that a command had in a release."""
    seen = set()
    for file in sorted(HERE.glob("public/*.json")):
        if file.stem in BEFORE_STABLE_PREFIXES:
            continue
        for title, options in json.loads(file.read_bytes())["commands"].items():
            if title.startswith("options of dwcp ") and (title, *options) not in seen:
                seen.add((title, *options))
                command = title.removeprefix("options of dwcp ")
                yield pytest.param(command, [*options, "--version"], id=f"{command}-{file.stem}")


def parse(line):
    argv = shlex.split(line)
    return dwcp.build_parser(argv).parse_args(argv)


@pytest.mark.parametrize(
    ("original", "alias"),
    [
        ("send a h/ --patience 5 --rate 1M --once", "send a h/ --timeout 5 --bandwidth 1M --no-overlap"),
        ("get h/a . --patience 5 --rate 1M --once", "get h/a . --timeout 5 --bandwidth 1M --no-overlap"),
        ("ls h --patience 5", "ls h --timeout 5"),
        ("rm h/a --patience 5", "rm h/a --timeout 5"),
        ("check a h/ --patience 5", "check a h/ --timeout 5"),
        ("receive . --together a,b", "receive . --host-group a,b"),
        ("protect vm h --patience 6", "protect vm h --timeout 6"),
    ],
)
def test_alias_means_the_same_as_the_original_name(original, alias):
    assert parse(alias) == parse(original)


def test_runtime_accepts_aliases_and_durations():
    parser = runtime.build_parser()
    member = parser.parse_args(["consensus", "--bootstrap-grant", "grant", "--acl", "a:read:b"])
    assert (member.founding_grant, member.right) == ("grant", ["a:read:b"])
    assert parser.parse_args(["network", "--grace", "2m"]).grace == 120


def test_timeouts_accept_durations_and_keep_their_defaults():
    assert transfer_options.retry_timeout(parse("ls h --timeout 2h")) == 7200
    assert transfer_options.retry_timeout(parse("ls h")) == 60
    for command in ("drill vm --from .", f"failover {API}", f"move vm h {API}"):
        assert drill.parse_timeout(parse(f"{command} --within 90s")) == 90
        assert drill.parse_timeout(parse(command)) == 300


@pytest.mark.parametrize(("command", "options"), list(released_options()))
def test_unambiguous_prefix_of_a_released_option_still_selects_that_option(command, options):
    parser = dwcp.build_parser([command])._actions[-1].choices[command]
    # Formatting the usage for each error would take most of the time.
    parser.format_usage = lambda: ""
    for option in options:
        # A flag with a value, or an option without its value, causes an error that names the option.
        suffix = "=1" if parser._option_string_actions[option].nargs == 0 else ""
        for prefix in (option[:end] for end in range(len("--x"), len(option))):
            if [each for each in options if each.startswith(prefix)] == [option]:
                with pytest.raises(UserError, match=f"argument ([^ ]+/)?{option}[/:]"):
                    parser.parse_args([prefix + suffix])
