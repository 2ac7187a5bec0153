import io
import json
from pathlib import Path

import pytest
import trustme

from charts_py.contract.access.certificates import Identity
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli import dwcp
from dwcp_runtime.cli.vms.join_run import install_certificate, protect_command
from dwcp_runtime.process import tls_files
from dwcp_runtime.process.options import Address
from tests.fakes.transfer_agent import write_certificate

HOST, ROLE = "kvm-1.example", Identity("lab", "lab-1", "host").name


@pytest.fixture
def issue_files(tmp_path):
    """Return a function that issues a certificate and returns its files."""
    ca = trustme.CA()

    def make(*names, issuer=ca):
        return tls_files.read(write_certificate(issuer, tmp_path / "made", *names))

    return make


def test_join_replaces_certificate_of_the_same_host(tmp_path, issue_files):
    directory = tmp_path / "tls"
    for _ in range(2):
        new = issue_files(HOST, ROLE)
        install_certificate(new, directory, replace=False)
        assert tls_files.read(directory) == new


@pytest.mark.parametrize(
    ("names", "issuer"),
    [
        (["kvm-2.example", ROLE], None),
        ([HOST, Identity("lab", "lab-2", "host").name], None),
        ([HOST, ROLE], trustme.CA()),
    ],
    ids=["host", "region", "namesake"],
)
def test_join_overwrites_a_different_certificate_only_with_replace(tmp_path, issue_files, names, issuer):
    directory, existing = tmp_path / "tls", issue_files(*names, **({"issuer": issuer} if issuer else {}))
    install_certificate(existing, directory, replace=False)
    new = issue_files(HOST, ROLE)
    with pytest.raises(UserError, match=rf"a different certificate \(for .*{names[0]}"):
        install_certificate(new, directory, replace=False)
    assert tls_files.read(directory) == existing
    install_certificate(new, directory, replace=True)
    assert tls_files.read(directory) == new


def test_join_keeps_files_of_other_programs(tmp_path, issue_files):
    (tmp_path / "tls.crt").write_text("mine")
    with pytest.raises(UserError, match="already contains other files; nothing was changed"):
        install_certificate(issue_files(HOST, ROLE), tmp_path, replace=False)
    assert (tmp_path / "tls.crt").read_text() == "mine"


@pytest.mark.parametrize("stdin", ["", "{}", '{"host": "kvm-1.example"', "[1]"])
def test_join_with_invalid_bundle_changes_nothing(tmp_path, monkeypatch, capsys, stdin):
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(stdin.encode())))
    assert dwcp.main(["join", "--tls", str(tmp_path / "tls")]) == 2
    assert "`novacron host`" in capsys.readouterr().err
    assert not (tmp_path / "tls").exists()


def test_suggested_protect_command_omits_default_options():
    default_tls = Path("/etc/novacron-tls")
    default_port, custom_port = Address(host="dwcp.example", port=8888), Address(host="192.0.2.7", port=9)
    assert (
        " ".join(protect_command(default_port, default_tls, peer=None)) == "dwcp protect --all dwcp.example"
    )
    assert protect_command(custom_port, Path("/b"), peer="region")[3:] == (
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
