from http import HTTPStatus

import pytest

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.node_agent.admin_access import AccessPolicy, read_token
from dwcp_runtime.process.http_error import HttpError

TOKEN = "0123456789abcdef"


def denial_status(access, *, remote="127.0.0.1", authorization=None, origin=None):
    try:
        access.check(remote=remote, authorization=authorization, origin=origin)
    except HttpError as error:
        return error.status


@pytest.mark.parametrize("remote", ["127.0.0.1", "::1", "::ffff:127.0.0.1"])
def test_loopback_is_allowed_without_token(remote):
    assert denial_status(AccessPolicy(), remote=remote) is None


@pytest.mark.parametrize("remote", ["10.0.0.1", "127.0.0.6", "::2", "", None])
def test_remote_and_sidecar_addresses_are_denied_without_token(remote):
    assert denial_status(AccessPolicy(), remote=remote) == HTTPStatus.FORBIDDEN


def test_host_network_requires_token_even_on_loopback():
    assert denial_status(AccessPolicy(host_network=True)) == HTTPStatus.FORBIDDEN
    assert (
        denial_status(AccessPolicy(host_network=True, token=TOKEN), authorization=f"Bearer {TOKEN}") is None
    )


@pytest.mark.parametrize(
    "authorization", [None, "", "Bearer", f"Basic {TOKEN}", TOKEN, f"Bearer {TOKEN}x", "Bearer é"]
)
def test_missing_or_wrong_bearer_token_is_unauthorized(authorization):
    assert denial_status(AccessPolicy(token=TOKEN), authorization=authorization) == HTTPStatus.UNAUTHORIZED


def test_valid_token_is_accepted_from_any_address():
    assert (
        denial_status(AccessPolicy(token=TOKEN), remote="10.0.0.1", authorization=f"bearer {TOKEN}") is None
    )


def test_request_with_origin_header_is_always_forbidden():
    assert denial_status(AccessPolicy(), origin="http://evil.example") == HTTPStatus.FORBIDDEN
    assert (
        denial_status(AccessPolicy(token=TOKEN), origin="null", authorization=f"Bearer {TOKEN}")
        == HTTPStatus.FORBIDDEN
    )


def test_repr_hides_token():
    assert TOKEN not in repr(AccessPolicy(token=TOKEN))


@pytest.mark.parametrize(
    "data",
    [
        b"",
        b"\n",
        b"hunter2short",
        b"hunter2 with some spaces in it",
        b"hunter2" + b"\xff" * 20,
        b"hunter2" * 1000,
        b"hunter2-first-line\nhunter2-second-line\n",
    ],
)
def test_invalid_token_file_is_rejected_without_revealing_its_content(tmp_path, data):
    path = tmp_path / "token"
    path.write_bytes(data)
    with pytest.raises(UserError, match="openssl rand") as caught:
        read_token(path)
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_token_file_from_powershell_is_read(tmp_path, encoding):
    (tmp_path / "token").write_bytes(f"{'a' * 64}\r\n".encode(encoding))
    assert read_token(tmp_path / "token") == "a" * 64
