"""The upgrade of an unchanged fleet repository of release 3.7.0 keeps its objects, grants and overrides."""

import json
import os

import pytest

from charts_py.contract.backup_coverage.scope import parse_scope
from charts_py.hub.files import read_hub_files
from charts_py.synth.cache import warning_history
from tests.released.data import unpack
from tests.released.upgrade import assert_no_unreported_access, objects, run_upgrade
from tests.repository import git
from tools import build

pytestmark = [pytest.mark.slow, pytest.mark.tools]


@pytest.fixture(scope="module")
def upgrade(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        # The fleet's app runs helm.
        patch.setenv("PATH", str(build.BIN), prepend=os.pathsep)
        return run_upgrade("v3_7_0/repository", tmp_path_factory.mktemp("upgrade"))


def by_name(files, kind):
    return {key.name: each for (_, key), each in objects(files).items() if key.kind == kind}


def test_upgrade_deletes_nothing_restarts_only_etcd_and_widens_no_access(upgrade):
    assert upgrade.before.keys() <= upgrade.after.keys()
    assert upgrade.effects <= {"patched in place"}
    assert_no_unreported_access(upgrade)


def test_upgrade_announces_that_a_gateway_without_hosts_loses_its_load_balancer(upgrade):
    gateway = "Application.argoproj.io argocd/novacron-lab-lab-4-istio-gateway"
    assert upgrade.dangers(gateway) == {"load-balancer-replaced"}


def test_upgrade_keeps_the_kept_grant_and_leaves_the_revoked_role_disabled(upgrade):
    grants = "generated/lab/lab-2/core/app/reports/grants.txt"
    assert b"\nkept " in upgrade.before[grants] and b"\nrevoked " in upgrade.before[grants]
    assert upgrade.after[grants] == upgrade.before[grants]
    logins = {name: role["spec"]["login"] for name, role in by_name(upgrade.after, "DatabaseRole").items()}
    assert logins == {"postgresql.reports.app": True, "postgresql.reports.archive": False}


def test_upgrade_keeps_the_override_in_force(upgrade):
    applications = read_hub_files(upgrade.repository.root).applications
    (application,) = (each for each in applications if each["metadata"]["name"].endswith("lab-2-app-shop"))
    good = git(upgrade.repository.root, "rev-parse", "good").strip()
    assert application["spec"]["source"]["targetRevision"] == good


def test_namespaces_of_the_backup_coverage_check_are_readable(upgrade):
    released = by_name(upgrade.before, "ConfigMap")["novacron-backup-coverage"]
    assert parse_scope(released) >= {"novacron", "reports", "shop"}


def test_history_of_the_warnings_is_readable(tmp_path):
    root = unpack("v3_7_0/repository", tmp_path)
    recorded = json.loads((root / ".novacron/cache/warning-history.json").read_bytes())
    assert warning_history(root) == set(recorded) != set()
