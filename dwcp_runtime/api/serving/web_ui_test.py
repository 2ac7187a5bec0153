import re

from dwcp_runtime.api.serving.web_ui import FILES
from dwcp_runtime.api.vms import failover_script


async def test_the_page_is_for_everybody_and_takes_nothing_from_elsewhere(place):
    for path, (_, kind) in FILES.items():
        status, headers, text = await place.ask(path, token=None)
        assert (status, headers["Content-Type"]) == (200, kind)
        policy = headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy
        assert not re.search("unsafe|https?:|[*]", policy)
        assert not re.search(r"https?://|innerHTML|style=|<script>", text)
    assert (await place.ask("/page/other.js", token=None))[0] == 404


async def test_the_page_offers_every_place_where_a_machine_can_be_started(place):
    _, _, page = await place.ask("/", token=None)
    (places,) = re.findall(r'<select name="for">(.*?)</select>', page, re.DOTALL)
    assert re.findall(r'value="(\w+)"', places) == list(failover_script.PLACES)


async def test_an_answer_says_the_role_of_its_token(place):
    assert (await place.ask("/v1/region"))[1]["Novacron-Role"] == "reader"
    assert "Novacron-Role" not in (await place.ask("/v1/region", token=None))[1]
