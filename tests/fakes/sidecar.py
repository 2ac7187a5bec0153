"""What a consensus member receives from its sidecar. `tests/istio/rights_test.py` uses the real one."""

SIDECAR = "127.0.0.6"


def identity_header(namespace: str, account: str) -> str:
    """Return the X-Forwarded-Client-Cert header for a client with this ServiceAccount."""
    return (
        f'By=spiffe://cluster.local/ns/novacron/sa/novacron-consensus;Hash={"a" * 64};Subject="";'
        f"URI=spiffe://cluster.local/ns/{namespace}/sa/{account}"
    )
