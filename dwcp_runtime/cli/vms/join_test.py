import io
import json
from pathlib import Path

import pytest
import trustme

from charts_py.contract.access.certificates import Holder
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli import dwcp
from dwcp_runtime.cli.vms.join_run import protect_command, put
from dwcp_runtime.process import tls_files
from dwcp_runtime.process.options import Address
from tests.fakes.transfer_agent import issue

HOST, ROLE = "kvm-1.example", Holder("lab", "lab-1", "host").name


@pytest.fixture
def made(tmp_path):
    """Files of a new certificate."""
    ours = trustme.CA()

    def make(*names, by=ours):
        return tls_files.read(issue(by, tmp_path / "made", *names))

    return make


def test_a_new_certificate_takes_the_place_of_the_hosts_own_one(tmp_path, made):
    folder = tmp_path / "tls"
    for _ in range(2):
        new = made(HOST, ROLE)
        put(new, folder, replace=False)
        assert tls_files.read(folder) == new


@pytest.mark.parametrize(
    ("names", "by"),
    [
        (["kvm-2.example", ROLE], None),
        ([HOST, Holder("lab", "lab-2", "host").name], None),
        ([HOST, ROLE], trustme.CA()),
    ],
    ids=["host", "region", "namesake"],
)
def test_nobody_elses_certificate_is_replaced_without_a_word(tmp_path, made, names, by):
    folder, theirs = tmp_path / "tls", made(*names, **({"by": by} if by else {}))
    put(theirs, folder, replace=False)
    new = made(HOST, ROLE)
    with pytest.raises(UserError, match=rf"a different certificate \(for .*{names[0]}"):
        put(new, folder, replace=False)
    assert tls_files.read(folder) == theirs
    put(new, folder, replace=True)
    assert tls_files.read(folder) == new


def test_files_of_other_programs_stay_too(tmp_path, made):
    (tmp_path / "tls.crt").write_text("mine")
    with pytest.raises(UserError, match="already contains other files; nothing was changed"):
        put(made(HOST, ROLE), tmp_path, replace=False)
    assert (tmp_path / "tls.crt").read_text() == "mine"


@pytest.mark.parametrize("given", ["", "{}", '{"host": "kvm-1.example"', "[1]"])
def test_what_is_no_invitation_changes_nothing(tmp_path, monkeypatch, capsys, given):
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(given.encode())))
    assert dwcp.main(["join", "--tls", str(tmp_path / "tls")]) == 2
    assert "`novacron host`" in capsys.readouterr().err
    assert not (tmp_path / "tls").exists()


def test_the_next_command_says_only_what_is_not_usual():
    usual = Path("/etc/novacron-tls")
    here, other = Address(host="dwcp.example", port=8888), Address(host="192.0.2.7", port=9)
    assert " ".join(protect_command(here, usual, peer=None)) == "dwcp protect --all dwcp.example"
    assert protect_command(other, Path("/b"), peer="region")[3:] == (
        *("192.0.2.7:9", "--tls", "/b"),
        *("--peer", "region"),
    )


@pytest.mark.parametrize("key", [None, "host", "tls.key"])
def test_join_rejects_deep_nesting_and_unpaired_surrogates_as_bad_input(key, tmp_path, monkeypatch, capsys):
    bundle = dict.fromkeys(("host", "receiver", "region", "tls.crt", "tls.key", "ca.crt"), "127.0.0.1")
    text = "[" * 100_000 if key is None else json.dumps(bundle | {key: "\ud800"})
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(text.encode())))
    assert dwcp.main(["join", "--tls", str(tmp_path / "tls")]) == 2
    assert "the enrollment bundle is invalid" in capsys.readouterr().err
