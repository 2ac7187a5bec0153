from charts_py.resources.credentials.accounts import Account, credentials
from tests.fakes.reviewed_change import ratings


def generated(kind):
    account = Account(service="redis", namespace="shop", name="app")
    objects = credentials(account, ca_secret="ca", password_labels={}, details={})
    return next(each for each in objects if each["kind"] == kind)


def test_rbac_of_a_teams_account_has_no_risk():
    assert ratings([], [generated("Role"), generated("RoleBinding")]) == set()


def test_rbac_with_an_accounts_name_but_other_permissions_is_reported():
    role, binding = generated("Role"), generated("RoleBinding")
    role["rules"][0]["resourceNames"].append("redis.bank.app")
    binding["subjects"][0]["namespace"] = "bank"
    assert ratings([], [role, binding]) == {"warning more-rights", "warning more-subjects"}
