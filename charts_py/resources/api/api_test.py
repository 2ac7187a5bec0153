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


def objects_by_kind(region: Region = LAB) -> dict[str, Manifest]:
    return {each["kind"]: each for each in api.manifests(region)}


def pod(region: Region = LAB) -> dict[str, Any]:
    return objects_by_kind(region)["Deployment"]["spec"]["template"]


def environment(region: Region = LAB) -> dict[str, Any]:
    (container,) = pod(region)["spec"]["containers"]
    return {each["name"]: each for each in container["env"]}


def test_agents_variable_is_set_only_when_dwcp_is_disabled():
    assert "NOVACRON_AGENTS" not in environment()
    assert environment(replace(LAB, dwcp=Dwcp(enabled=False)))["NOVACRON_AGENTS"]["value"] == "none"


def test_sso_variable_is_set_only_when_sign_on_is_configured():
    assert "NOVACRON_SIGN_ON" not in environment()
    sign_on = SignOn(proxy="sso", readers=("staff",))
    value = environment(replace(LAB, api=replace(LAB.api, sign_on=sign_on)))["NOVACRON_SIGN_ON"]["value"]
    assert json.loads(value) == {"proxy": "sso", "readers": ["staff"], "admins": []}


def test_sign_on_group_with_dollar_sign_is_not_expanded_by_kubernetes():
    sign_on = SignOn(proxy="sso", admins=("$(POD_NAME)", "a$$"))
    value = environment(replace(LAB, api=replace(LAB.api, sign_on=sign_on)))["NOVACRON_SIGN_ON"]["value"]
    assert "$" not in value
    assert json.loads(value)["admins"] == ["$(POD_NAME)", "a$$"]


def test_platform_version_change_keeps_pod_template_when_image_tag_is_pinned():
    pinned = replace(LAB, images=replace(LAB.images, api=replace(LAB.images.api, tag="3.0.0")))
    assert pod(pinned) == pod(replace(pinned, version="3.1.0"))
