import json
from dataclasses import replace
from typing import Any

from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import Dwcp
from charts_py.contract.settings.workloads import SignOn
from charts_py.resources.api import api
from tests.lab import lab

LAB = lab()


def made(region: Region = LAB) -> dict[str, Manifest]:
    return {each["kind"]: each for each in api.manifests(region)}


def pod(region: Region = LAB) -> dict[str, Any]:
    return made(region)["Deployment"]["spec"]["template"]


def environment(region: Region = LAB) -> dict[str, Any]:
    (container,) = pod(region)["spec"]["containers"]
    return {each["name"]: each for each in container["env"]}


def test_a_region_without_agents_says_so_and_no_other_does():
    assert "NOVACRON_AGENTS" not in environment()
    assert environment(replace(LAB, dwcp=Dwcp(enabled=False)))["NOVACRON_AGENTS"]["value"] == "none"


def test_who_signs_people_on_is_told_only_where_the_fleet_says_so():
    assert "NOVACRON_SIGN_ON" not in environment()
    sign_on = SignOn(proxy="sso", readers=("staff",))
    told = environment(replace(LAB, api=replace(LAB.api, sign_on=sign_on)))["NOVACRON_SIGN_ON"]["value"]
    assert json.loads(told) == {"proxy": "sso", "readers": ["staff"], "admins": []}


def test_sign_on_group_with_dollar_sign_is_not_expanded_by_kubernetes():
    sign_on = SignOn(proxy="sso", admins=("$(POD_NAME)", "a$$"))
    value = environment(replace(LAB, api=replace(LAB.api, sign_on=sign_on)))["NOVACRON_SIGN_ON"]["value"]
    assert "$" not in value
    assert json.loads(value)["admins"] == ["$(POD_NAME)", "a$$"]


def test_a_new_platform_version_alone_does_not_change_pods_whose_image_is_pinned():
    pinned = replace(LAB, images=replace(LAB.images, api=replace(LAB.images.api, tag="3.0.0")))
    assert pod(pinned) == pod(replace(pinned, version="3.1.0"))
