import re

from dwcp_runtime.api.serving.web_ui import FILES
from dwcp_runtime.api.vms import failover_script


async def test_web_ui_is_public_and_loads_nothing_from_other_origins(api):
    for path, (_, media_type) in FILES.items():
        status, headers, text = await api.request(path, token=None)
        assert (status, headers["Content-Type"]) == (200, media_type)
        policy = headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy
        assert not re.search("unsafe|https?:|[*]", policy)
        assert not re.search(r"https?://|innerHTML|style=|<script>", text)
    assert (await api.request("/page/other.js", token=None))[0] == 404


async def test_web_ui_offers_every_failover_target(api):
    _, _, html = await api.request("/", token=None)
    (targets,) = re.findall(r'<select name="for">(.*?)</select>', html, re.DOTALL)
    assert re.findall(r'value="(\w+)"', targets) == list(failover_script.TARGETS)


async def test_response_header_names_the_role_of_the_token(api):
    assert (await api.request("/v1/region"))[1]["Novacron-Role"] == "reader"
    assert "Novacron-Role" not in (await api.request("/v1/region", token=None))[1]
