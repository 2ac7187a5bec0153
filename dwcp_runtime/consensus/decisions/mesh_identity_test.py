import pytest

from dwcp_runtime.consensus.decisions.mesh_identity import ServiceAccount, UnverifiedError, verified_account
from tests.fakes.sidecar import SIDECAR, identity_header

WEB = identity_header("shop", "web")
OPERATOR = identity_header("novacron-system", "novacron-operator")


@pytest.mark.parametrize("source", [SIDECAR, "::6"])
@pytest.mark.parametrize(
    "header",
    [
        WEB,
        WEB.replace("cluster.local", "example.org"),
        WEB.replace('Subject=""', 'Cert="%0A";Subject="O=SPIRE,C=US"') + ";DNS=web.shop.svc",
        # Istio writes this form for a client in ambient mode.
        "By=spiffe://cluster.local/ns/novacron/sa/novacron-consensus;URI=spiffe://cluster.local/ns/shop/sa/web",
    ],
)
def test_single_element_from_the_sidecar_identifies_the_client(source, header):
    assert verified_account(source, [header]) == ServiceAccount(namespace="shop", name="web")


@pytest.mark.parametrize("source", ["127.0.0.1", "::1", "10.244.0.7", "127.0.0.60", None])
def test_header_that_bypassed_the_sidecar_is_rejected(source):
    with pytest.raises(UnverifiedError, match="did not pass through"):
        verified_account(source, [OPERATOR])


def test_connection_without_mutual_tls_has_no_identity():
    with pytest.raises(UnverifiedError, match="no mutual TLS identity"):
        verified_account(SIDECAR, [])


@pytest.mark.parametrize("appended", [WEB, WEB.replace(';Subject=""', "")])
def test_no_text_before_the_sidecars_element_yields_an_identity(appended):
    for length in range(1, len(OPERATOR) + 1):
        for ending in ("", '"', ';Subject="', ";DNS=", "\\"):
            supplied = OPERATOR[:length] + ending
            for headers in ([f"{supplied},{appended}"], [supplied, appended], [appended, supplied]):
                with pytest.raises(UnverifiedError, match="not a single identity"):
                    verified_account(SIDECAR, headers)


@pytest.mark.parametrize(
    "header", ["", WEB.partition(";URI")[0], WEB + "/more", WEB + ";URI=spiffe://cluster.local/ns/a/sa/b"]
)
def test_element_without_exactly_one_service_account_is_rejected(header):
    with pytest.raises(UnverifiedError, match="not a single identity"):
        verified_account(SIDECAR, [header])


def test_client_from_another_trust_domain_is_rejected():
    with pytest.raises(UnverifiedError, match=r"shop/web is in the trust domain partner\.example"):
        verified_account(SIDECAR, [WEB.replace("URI=spiffe://cluster.local", "URI=spiffe://partner.example")])
