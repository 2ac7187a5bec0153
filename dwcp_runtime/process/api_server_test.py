from dwcp_runtime.process.api_server import ApiServer


def test_api_server_is_found_only_in_pod_environment():
    assert ApiServer.from_pod_environment({}) is None
    server = ApiServer.from_pod_environment(
        {"KUBERNETES_SERVICE_HOST": "fd00::1", "KUBERNETES_SERVICE_PORT": "443"}
    )
    assert server.url == "https://[fd00::1]:443"
