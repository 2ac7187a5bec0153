"""Take the README's screenshots of the web UI against a real region. Run it with `make pictures`."""

from __future__ import annotations

import os
import tempfile
from pathlib import Path

from charts_py.contract.processes import commands
from tests.repository import ROOT
from tests.web_ui.harness import Site, browser, running_site, sign_in

OUTPUT_DIR = ROOT / "docs/pictures"
WIDTH = 1120


def main() -> None:
    os.environ |= {commands.REGION_VARIABLE: "eu-west-1", commands.ENVIRONMENT_VARIABLE: "production"}
    with (
        tempfile.TemporaryDirectory() as directory,
        running_site(Path(directory), ROOT / ".novacron/bin", members=3) as site,
        browser() as chromium,
    ):
        _add_recovery_points(site)
        tab = chromium.new_page(viewport={"width": WIDTH, "height": 704})
        sign_in(tab, site.url, site.token())
        tab.locator("#list tr").first.wait_for()
        tab.locator("#health:not(:empty)").wait_for()
        tab.screenshot(path=OUTPUT_DIR / "region.png")
        tab.get_by_role("link", name="db-1", exact=True).click()
        tab.get_by_label("is off on its source host").check()
        tab.get_by_role("button", name="Generate script").click()
        tab.locator("#recipe").wait_for()
        tab.screenshot(path=OUTPUT_DIR / "start.png")
    print(f"Wrote the screenshots to {OUTPUT_DIR}. Review them before you commit them.")


def _add_recovery_points(site: Site) -> None:
    not_quiesced = {"frozen": False, "not_frozen_why": "no guest agent answers"}
    site.points.stage(vm="build-3")
    site.add_recovery_point("mail", minutes=310, host="kvm-2.example")
    for minutes in (61, 31, 1):
        site.add_recovery_point("db-1", minutes=minutes)
    site.add_recovery_point("db-2", minutes=2)
    site.add_recovery_point("dns", minutes=24, host="kvm-3.example")
    for number in range(1, 3):
        site.add_recovery_point(f"web-{number}", minutes=7 * number, host="kvm-2.example", **not_quiesced)


if __name__ == "__main__":
    main()
