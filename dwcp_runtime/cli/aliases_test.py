"""Removed commands name their replacements, and options accept durations with units."""

import shlex

import pytest

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli import dwcp, runtime
from dwcp_runtime.cli.shared import transfer_options
from dwcp_runtime.cli.vms import drill

API = "--api https://api.example --token-file token"


def parse(line):
    argv = shlex.split(line)
    return dwcp.build_parser(argv).parse_args(argv)


@pytest.mark.parametrize(("removed", "replacement"), [("test-failover", "drill"), ("recover", "failover")])
def test_removed_command_names_its_replacement_and_not_the_closest_spelling(removed, replacement):
    with pytest.raises(UserError, match=f"'{removed}' was removed; use {replacement}$"):
        parse(f"{removed} vm")


def test_runtime_accepts_durations():
    parser = runtime.build_parser()
    assert parser.parse_args(["network", "--grace", "2m"]).grace == 120


def test_timeouts_accept_durations_and_keep_their_defaults():
    assert transfer_options.retry_timeout(parse("ls h --patience 2h")) == 7200
    assert transfer_options.retry_timeout(parse("ls h")) == 60
    for command in ("drill vm --from .", f"failover {API}", f"move vm h {API}"):
        assert drill.parse_timeout(parse(f"{command} --within 90s")) == 90
        assert drill.parse_timeout(parse(command)) == 300
