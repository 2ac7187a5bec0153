from tests.e2e.rbac import audited, use_of


def test_an_entry_of_an_audit_log_tells_what_its_request_does():
    kind = {"apiGroup": "apps", "resource": "deployments", "subresource": "scale"}
    entry = {"verb": "patch", "objectRef": {**kind, "namespace": "lab", "name": "api"}}
    assert audited(entry) == use_of("PATCH", "/apis/apps/v1/namespaces/lab/deployments/api/scale", {})
