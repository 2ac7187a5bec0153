from dataclasses import replace

from charts_py.contract.settings.additions import Pods
from charts_py.resources.prerequisites.externals import externals, user_provided_secrets
from tests.lab import lab

BARE = lab()


def test_existing_objects_get_their_declared_owner_and_are_not_requested_from_the_user() -> None:
    existing = {"Secret novacron/registry": "Kyverno", "Namespace tools": "the tools team"}
    pods = Pods(image_pull_secrets=("registry",))
    by_id = {str(each.identity): each for each in externals(replace(BARE, pods=pods, existing=existing))}
    assert by_id["Secret novacron-system/registry"].owner.startswith("you, with the image registry")
    assert {name: by_id[name].owner for name in existing} == existing
    user_provided = {
        str(each.identity) for each in user_provided_secrets(replace(BARE, pods=pods, existing=existing))
    }
    assert user_provided == {"Secret novacron-system/registry", "Secret novacron/novacron-api-tokens"}
