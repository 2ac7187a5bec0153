"""Test that the web UI's failover script has the recovery point and the options that the user chose."""

import re

import pytest
from playwright.sync_api import expect

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.vms.recovery_points.retention import set_policy
from tests.web_ui.harness import CHROMIUM, copy_failover_script, sign_in

pytestmark = pytest.mark.needs(CHROMIUM)


@pytest.fixture(autouse=True)
def short_retention(site):
    """The store's owner keeps no history beyond the recovery points that a host asks for."""
    set_policy(site.points.directory, History(keep_daily=0))


def selector(tab):
    return tab.get_by_role("combobox", name="Recovery point")


@pytest.mark.slow
def test_chosen_point_stays_chosen_when_retention_deletes_it(site, tab):
    oldest, middle, _ = (site.add_recovery_point("chosen", minutes=age, keep=3) for age in (30, 20, 10))
    sign_in(tab, f"{site.url}#vm=chosen", site.token())
    selector(tab).select_option(oldest.name)
    assert f"/points/{oldest.name}" in copy_failover_script(tab)

    site.add_recovery_point("chosen", keep=3)
    assert not oldest.exists()

    expect(tab.locator("#point-lost")).to_contain_text("was deleted. Choose another.")
    expect(selector(tab)).to_have_value(oldest.name)
    expect(tab.get_by_label("Failover script")).to_be_hidden()
    assert not tab.locator("#start").evaluate("form => form.checkValidity()")
    selector(tab).select_option(middle.name)
    expect(tab.locator("#point-lost")).to_be_empty()
    assert f"/points/{middle.name}" in copy_failover_script(tab)


@pytest.mark.slow
def test_chosen_point_and_its_script_outlast_changes_to_the_other_points(site, tab):
    _, chosen = (site.add_recovery_point("kept", minutes=age, keep=2) for age in (20, 10))
    sign_in(tab, f"{site.url}#vm=kept", site.token())
    selector(tab).select_option(chosen.name)
    script = copy_failover_script(tab)

    newest = site.add_recovery_point("kept", keep=2)

    expect(selector(tab).locator(f"option[value='{newest.name}']")).to_have_count(1)
    expect(selector(tab)).to_have_value(chosen.name)
    expect(tab.get_by_label("Failover script")).to_have_value(script)


@pytest.mark.slow
def test_script_for_the_latest_point_is_removed_with_that_point(site, tab):
    first = site.add_recovery_point("replaced", minutes=10, keep=1)
    sign_in(tab, f"{site.url}#vm=replaced", site.token())
    copy_failover_script(tab)

    site.add_recovery_point("replaced", keep=1)
    assert not first.exists()

    expect(tab.locator("#start-refused")).to_contain_text("was deleted. Generate a new script.")
    expect(tab.get_by_label("Failover script")).to_be_hidden()


def test_script_for_an_older_point_names_the_latest_host_and_its_data_loss(site, tab):
    older = site.add_recovery_point("migrated", minutes=64.5, host="kvm-1.example")
    site.add_recovery_point("migrated", minutes=4, host="kvm-2.example")
    sign_in(tab, f"{site.url}#vm=migrated", site.token())
    selector(tab).select_option(older.name)
    script = copy_failover_script(tab)
    expect(tab.locator("#first")).to_contain_text(re.compile("kvm-2.example, where it was running [45] min"))
    expect(tab.locator("#restores")).to_contain_text("The latest recovery point is 60 min newer.")
    assert script.startswith("# BEFORE YOU RUN THIS SCRIPT: migrated must be off on its source host, kvm-2")


def test_form_offers_only_the_options_of_the_target_and_hints_name_them(site, tab):
    site.add_recovery_point("options")
    sign_in(tab, f"{site.url}#vm=options", site.token())
    target = tab.get_by_role("combobox", name="Target")
    target.select_option("KubeVirt")
    expect(tab.get_by_label("Directory")).to_be_hidden()
    tab.get_by_label("Storage").fill("fast-ssd")
    assert '"storageClassName": "fast-ssd"' in copy_failover_script(tab)
    expect(tab.locator("#look-at")).to_contain_text("To change it, use MODEL in “CPU model”")
    target.select_option("libvirt")
    expect(tab.get_by_label("Storage")).to_be_hidden()
    tab.get_by_label("CPU model").fill("Skylake-Server")
    assert ">Skylake-Server</model>" in copy_failover_script(tab)


def test_error_of_a_script_is_not_shown_on_the_page_of_another_vm(site, tab):
    for name in ("left", "opened"):
        site.add_recovery_point(name)
    held = []
    tab.route("**/start?*", lambda route: held.append(route))
    sign_in(tab, f"{site.url}#vm=left", site.token())
    tab.get_by_label("is off on its source host").check()
    tab.get_by_label("Network").fill("br 0")
    with tab.expect_request("**/start?*"):
        tab.get_by_role("button", name="Generate script").click()
    tab.goto(f"{site.url}#vm=opened")
    expect(tab.get_by_label("opened is off on its source host")).to_be_visible()
    with tab.expect_request_finished(lambda request: "/start" in request.url):
        held[0].continue_()
    tab.evaluate("fetch('ready')")
    expect(tab.locator("#start-refused")).to_be_empty()
