import pytest

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.etcd.formats.version import check_version, parse_version


@pytest.mark.parametrize("version", [(3, 5, 33), (3, 5, 40), (3, 6, 14), (3, 6, 16)])
def test_supported_version_is_accepted(version):
    check_version(version)


@pytest.mark.parametrize(
    ("version", "reason"),
    [
        ((3, 6, 13), "GHSA-xg4h-6gfc-h4m8"),
        ((3, 5, 32), "GHSA-xg4h-6gfc-h4m8"),
        ((3, 6, 11), "issue 21694"),
        ((3, 6, 10), "while another member is down"),
        ((3, 5, 0), "issue 20793"),
        ((3, 4, 44), "no longer maintained"),
        ((3, 7, 1), "has not been tested"),
    ],
)
def test_unsupported_version_is_rejected_with_the_reason(version, reason):
    with pytest.raises(UserError, match=reason) as caught:
        check_version(version)
    assert "use 3.5.x from 3.5.33 or 3.6.x from 3.6.14" in str(caught.value)


def test_version_is_parsed_from_etcd_output():
    assert parse_version("etcd Version: 3.6.16\nGit SHA: Not provided\nGo Version: go1.26.8\n") == (3, 6, 16)
    with pytest.raises(UserError, match="cannot parse an etcd version"):
        parse_version("Go Version: go1.26.8")
