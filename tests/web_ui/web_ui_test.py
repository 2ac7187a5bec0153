"""Test the web UI in a real browser against a region of real processes."""

import re
import subprocess
from datetime import UTC, datetime, timedelta

import pytest
from playwright.sync_api import expect

from dwcp_runtime.api.auth.tokens import Role
from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.vms.recovery_points import failed_attempt
from dwcp_runtime.vms.recovery_points.identity import owner_of
from tests.web_ui.harness import CHROMIUM, copy_failover_script, sign_in

pytestmark = pytest.mark.needs(CHROMIUM)


def row(tab, name):
    return tab.get_by_role("row").filter(has=tab.get_by_role("link", name=name, exact=True))


def expect_health(tab, state):
    pattern = re.compile(rf"^\w+ {state}$")
    expect(tab.get_by_role("heading", level=1)).to_have_text(pattern, use_inner_text=True)


def test_vm_list_shows_the_most_urgent_first_and_can_be_filtered_and_sorted(site, tab):
    site.add_recovery_point("w-fresh", minutes=3)
    site.add_recovery_point("w-old", minutes=600, frozen=False, not_frozen_why="no guest agent answers")
    site.points.stage(vm="w-new")
    sign_in(tab, site.url, site.token())
    expect_health(tab, "is (un)?healthy.*")
    tab.get_by_label("Search").fill("w-")
    expect(tab.locator("#list tr")).to_have_count(3)
    assert tab.locator("#list a[href^='#vm']").all_inner_texts() == ["w-new", "w-old", "w-fresh"]
    expect(row(tab, "w-new")).to_contain_text("no sync has completed yet", ignore_case=True)
    expect(row(tab, "w-old")).to_contain_text("10 h")
    runbook = row(tab, "w-old").get_by_role("link", name="Runbook")
    expect(runbook).to_have_attribute("href", re.compile(r"/docs/runbooks/vms\.md#novacronvmcopylate$"))
    tab.get_by_label("Show").select_option("With problems")
    expect(tab.locator("#list tr")).to_have_count(2)
    tab.get_by_label("Show").select_option("All VMs")
    tab.get_by_label("Sort").select_option("By name")
    expect(tab.locator("#list a[href^='#vm']")).to_have_text(["w-fresh", "w-new", "w-old"])


def test_heading_counts_the_vms_with_problems(site, tab):
    site.add_recovery_point("far-behind", minutes=300)
    sign_in(tab, site.url, site.token())
    expect_health(tab, r"is unhealthy: \d+ VMs? with problems")
    expect(tab.locator("#health")).to_have_class("bad")


def test_whole_authorization_header_can_be_pasted(site, tab):
    sign_in(tab, site.url, f"Authorization: Bearer {site.token()}")
    expect(tab.locator("#who")).to_have_text("ann, admin")


def test_age_counts_up_and_a_new_recovery_point_appears_without_a_reload(site, tab):
    site.add_recovery_point("counting", minutes=0.2)
    sign_in(tab, site.url, site.token())
    age = row(tab, "counting").locator("time").first
    first = int(age.inner_text().removesuffix(" s"))
    expect(age).to_have_text(f"{first + 2} s")
    row(tab, "counting").get_by_role("link").focus()
    site.add_recovery_point("counting", minutes=-0.01)
    expect(age).to_have_text(re.compile(r"^[0-5] s$"))
    expect(row(tab, "counting").get_by_role("link")).to_be_focused()


@pytest.mark.slow
def test_region_problem_is_shown_with_its_runbook_until_it_is_resolved(site, tab):
    sign_in(tab, site.url, site.token())
    problem = tab.locator("#problems li").filter(has_text="Consensus status is unavailable")
    expect_health(tab, "is (un)?healthy.*")
    expect(problem).to_have_count(0)
    site.lab.kill(0)
    try:
        expect(problem.get_by_role("link")).to_have_attribute("href", re.compile("consensus-quorum-lost"))
        expect_health(tab, "is unhealthy")
    finally:
        site.lab.start_cluster(0)
    expect(problem).to_have_count(0)


def test_vm_whose_first_sync_failed_counts_as_a_problem_and_shows_the_reason(site, tab):
    report = SyncReport(vm="payroll", error="the <b>snapshot</b> failed")
    failed_attempt.record_report(site.points.directory, report, owner_of("kvm-9", (), ()), max_vms=9)
    reason = "The last sync failed on kvm-9: the <b>snapshot</b> failed."
    sign_in(tab, site.url, site.token())
    tab.get_by_label("Show").select_option("With problems")
    expect(row(tab, "payroll")).to_contain_text(reason)
    tab.get_by_role("link", name="payroll").click()
    expect(tab.locator("#remarks")).to_contain_text(reason)


def test_vm_without_a_recovery_point_shows_the_reason_and_no_failover_form(site, tab):
    site.points.stage(vm="never-whole")
    sign_in(tab, f"{site.url}#vm=never-whole", site.token())
    expect(tab.locator("#remarks")).to_contain_text("no sync has completed yet", ignore_case=True)
    expect(tab.get_by_role("heading", name="Fail over")).to_be_hidden()


@pytest.mark.slow
def test_copied_failover_script_starts_the_vm(site, tab, tmp_path):
    """QEMU is a fake here. The scenarios in `tests/vm` use a real one."""
    site.add_recovery_point("db-1")
    sign_in(tab, site.url, site.token())
    row(tab, "db-1").get_by_role("link").click()
    tab.get_by_role("button", name="Generate script").click()
    expect(tab.locator("#recipe")).to_be_hidden()
    commands = copy_failover_script(tab)
    expect(tab.locator("#first")).to_contain_text("db-1 must be off on its source host, kvm-1.example")
    programs = tmp_path / "programs"
    programs.mkdir()
    (programs / "qemu-system-x86_64").write_text(f'#!/bin/sh\necho "$*" >> {tmp_path}/heard\n')
    (programs / "qemu-system-x86_64").chmod(0o755)
    result = subprocess.run(
        ["sh"],
        input=commands,
        text=True,
        capture_output=True,
        cwd=tmp_path,
        env={"PATH": f"{programs}:/usr/sbin:/usr/bin:/sbin:/bin"},
        timeout=60,
    )
    assert result.returncode == 0, result.stderr
    assert "-m 64" in (tmp_path / "heard").read_text()
    expect(tab.locator("#remarks")).to_contain_text("by ann")


def test_failover_script_is_cleared_when_its_options_change(site, tab):
    site.add_recovery_point("wishes")
    sign_in(tab, f"{site.url}#vm=wishes", site.token())
    tab.get_by_label("is off on its source host").check()
    tab.get_by_role("button", name="Generate script").click()
    expect(tab.get_by_label("Failover script")).to_have_value(re.compile("qemu-system"))
    tab.get_by_role("combobox", name="Target").select_option("KubeVirt")
    expect(tab.get_by_label("Failover script")).to_be_hidden()
    tab.get_by_label("Network").fill("br 0")
    tab.get_by_role("button", name="Generate script").click()
    expect(tab.locator("#start-refused")).to_contain_text("is not a valid name")


def test_reader_is_not_offered_failover(site, tab):
    site.add_recovery_point("readable")
    sign_in(tab, f"{site.url}#vm=readable", site.token("bob", Role.READER))
    expect(tab.locator("#copies tr")).to_have_count(1)
    expect(tab.locator("#who")).to_have_text("bob, reader")
    expect(tab.get_by_text("To fail over this VM, sign in with the admin role.")).to_be_visible()
    expect(tab.get_by_role("heading", name="Fail over")).to_be_hidden()


def test_token_is_per_tab_and_its_expiry_signs_out_and_clears_the_data(site, tab):
    site.add_recovery_point("secret-name")
    sign_in(tab, site.url, site.token("carl"))
    expect(row(tab, "secret-name")).to_be_visible()
    other = tab.context.new_page()
    other.goto(site.url)
    expect(other.get_by_role("heading", name="Sign in to")).to_be_visible()
    line = site.region.root / "tokens/carl"
    yesterday = datetime.now(UTC).date() - timedelta(days=1)
    line.write_text(f"{line.read_text().strip()} until {yesterday}")
    expect(tab.get_by_role("heading", name="Sign in to")).to_be_visible()
    expect(tab.get_by_role("alert")).to_contain_text(
        f"The token carl has expired: its last valid day was {yesterday}"
    )
    assert "secret-name" not in tab.content()


def test_sso_user_needs_no_token(site, tab):
    """The test sends the headers that the proxy would add."""
    site.add_recovery_point("by-sign-on")
    # Create the token first: a server reads its tokens at startup, and after that only periodically.
    proxy = {"Authorization": f"Bearer {site.token('sso')}", "X-Forwarded-User": "ann"}
    url = site.start_sso_server({"proxy": "sso", "readers": ["staff"], "admins": ["on-call"]})
    tab.goto(url)
    expect(tab.get_by_role("alert")).to_contain_text("This request requires a token")
    tab.set_extra_http_headers({**proxy, "X-Forwarded-Groups": "on-call"})
    tab.get_by_role("link", name="Sign in with your company’s account").click()
    row(tab, "by-sign-on").get_by_role("link").click()
    expect(tab.get_by_role("heading", name="Fail over")).to_be_visible()
    tab.set_extra_http_headers({**proxy, "X-Forwarded-Groups": "sales"})
    expect(tab.locator(".note:visible")).to_contain_text("ann is not in any group", ignore_case=True)


@pytest.mark.slow
def test_data_is_marked_as_stale_while_the_api_is_unreachable(site, tab):
    site.add_recovery_point("stays")
    sign_in(tab, site.url, site.token())
    expect(row(tab, "stays")).to_be_visible()
    tab.context.set_offline(True)
    expect(tab.locator("#vms .note").first).to_have_text(
        re.compile(r"The API is unreachable\. This data is \d+ s old\.")
    )
    expect_health(tab, "was (un)?healthy.*")
    expect(tab).to_have_title(re.compile(r"^\(\?\)"))
    tab.context.set_offline(False)
    expect(tab.locator("#vms .note").first).to_have_text("")
    expect_health(tab, "is (un)?healthy.*")


def test_list_shows_capacity_and_the_target_rpo_next_to_the_actual_one(site, tab):
    site.add_recovery_point("rpo-running", minutes=3, every=300)
    site.add_recovery_point("rpo-stopped", minutes=600, every=300, stopped=True)
    sign_in(tab, site.url, site.token())
    cells = row(tab, "rpo-running").get_by_role("cell")
    expect(cells).to_contain_text(
        ["rpo-running", re.compile("[34] min"), "5 min", re.compile("ago$|not yet")]
    )
    expect(row(tab, "rpo-stopped")).to_contain_text("Stopped on its host")
    expect(row(tab, "rpo-stopped")).not_to_have_class("trouble")
    expect(tab.locator("#vms .capacity")).to_have_text(re.compile(r"Replica store: .+B used, .+B free"))
    row(tab, "rpo-running").get_by_role("link").click()
    expect(tab.locator("#rpo")).to_have_text(re.compile(r"Actual RPO: \d+ min\. Target RPO: 5 min\."))


def test_vm_with_an_unreadable_record_counts_as_a_problem(site, tab):
    (site.add_recovery_point("unreadable", minutes=2) / "sealed.json").write_text("{")
    site.add_recovery_point("unreadable")
    sign_in(tab, site.url, site.token())
    tab.get_by_label("Show").select_option("With problems")
    expect(row(tab, "unreadable")).to_contain_text("cannot be read")
    expect(row(tab, "unreadable")).to_have_class("trouble")


@pytest.mark.slow
@pytest.mark.parametrize("response", [{"status": 502, "json": {"error": "no"}}, {"body": '{"vms": ['}])
def test_region_is_not_called_healthy_while_the_vm_list_fails(site, tab, response):
    tab.route("**/v1/region", lambda route: route.fulfill(json=route.fetch().json() | {"problems": []}))
    tab.route("**/v1/vms", lambda route: route.fulfill(**response))
    sign_in(tab, site.url, site.token())
    expect_health(tab, "is unable to list its VMs")
    tab.unroute("**/v1/vms")
    expect_health(tab, "is (healthy|unhealthy: .+ with problems)")
    tab.route("**/v1/vms", lambda route: route.fulfill(**response))
    expect_health(tab, "is unable to list its VMs")
    tab.unroute_all(behavior="ignoreErrors")


def test_html_in_names_is_shown_as_text(site, tab):
    name = "<img src=x onerror=alert(1)>"
    site.add_recovery_point(
        name, host="<b>host</b>", frozen=False, not_frozen_why="<script>alert(1)</script>"
    )
    sign_in(tab, site.url, site.token())
    row(tab, name).get_by_role("link").click()
    expect(tab.get_by_role("heading", level=1)).to_have_text(name)
    expect(tab.locator("#copies")).to_contain_text("<script>alert(1)</script>")
    assert tab.locator("img, b, main script").count() == 0


@pytest.mark.parametrize("width", [360, 768])
def test_phone_layout_needs_no_horizontal_scrolling(site, tab, width):
    site.add_recovery_point(
        "on-a-telephone" * 4, minutes=900, host="a-host-with-a-long-name.in-a-long-domain.example"
    )
    tab.set_viewport_size({"width": width, "height": 740})
    sign_in(tab, site.url, site.token())
    expect(row(tab, "on-a-telephone" * 4)).to_be_visible()
    for fragment in ("#", "#way", f"#vm={'on-a-telephone' * 4}"):
        tab.goto(f"{site.url}{fragment}")
        expect(tab.locator("main:visible .loaded").first).to_be_visible()
        assert tab.evaluate("document.documentElement.scrollWidth") <= width, fragment
        assert tab.locator("header").bounding_box()["height"] < 110, "the header has more than two rows"
        lines = "spans => Math.max(...spans.map(span => span.getClientRects().length))"
        assert tab.locator(".timestamp").evaluate_all(lines) == 1, fragment


@pytest.mark.slow
def test_transfers_view_shows_jobs_schedules_links_and_members(site, tab):
    (site.region.local.data / "disk.img").write_bytes(b"image" * 1000)
    request = {"image": "disk.img", "region": "lab-2"}
    assert site.region.api_request("/v1/replications", request)
    assert site.region.api_request("/v1/schedules", {**request, "name": "daily.img", "every": 86400})
    sign_in(tab, f"{site.url}#way", site.token())
    expect(tab.locator("#replications tr").filter(has_text="disk.img")).to_contain_text("100 %")
    expect(tab.locator("#schedules")).to_contain_text("done")
    expect(tab.locator("#links tr")).to_contain_text(["lab-2yes"])
    expect(tab.locator("#members tr")).to_contain_text(["lab-0reachableleader"])


@pytest.mark.long(seconds=15)
def test_search_covers_more_than_one_page_of_vms(site, tab):
    for number in range(510):
        site.add_recovery_point(f"many-{number}", minutes=number)
    sign_in(tab, site.url, site.token())
    tab.get_by_label("Search").fill("many-")
    expect(tab.locator("#list tr")).to_have_count(510)
    tab.get_by_label("Search").fill("many-509")
    expect(tab.locator("#list tr")).to_have_count(1)
