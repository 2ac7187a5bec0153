"""`make pictures`: what the page looks like in front of a real region, for the README."""

from __future__ import annotations

import os
import tempfile
from pathlib import Path

from charts_py.contract.processes import commands
from tests.repository import ROOT
from tests.web_ui.harness import Site, browser, sign_in, started

FOLDER = ROOT / "docs/pictures"
WIDTH = 1120


def main() -> None:
    os.environ |= {commands.REGION_VARIABLE: "eu-west-1", commands.ENVIRONMENT_VARIABLE: "production"}
    with (
        tempfile.TemporaryDirectory() as folder,
        started(Path(folder), ROOT / ".novacron/bin", members=3) as site,
        browser() as chromium,
    ):
        _copies(site)
        tab = chromium.new_page(viewport={"width": WIDTH, "height": 704})
        sign_in(tab, site.url, site.token())
        tab.locator("#list tr").first.wait_for()
        tab.locator("#health:not(:empty)").wait_for()
        tab.screenshot(path=FOLDER / "region.png")
        tab.get_by_role("link", name="db-1", exact=True).click()
        tab.get_by_label("is off on its source host").check()
        tab.get_by_role("button", name="Generate script").click()
        tab.locator("#recipe").wait_for()
        tab.screenshot(path=FOLDER / "start.png")
    print(f"{FOLDER} has them. Look at them before you commit them.")


def _copies(site: Site) -> None:
    unfrozen = {"frozen": False, "not_frozen_why": "no guest agent answers"}
    site.points.bring(vm="build-3")
    site.copy("mail", minutes=310, host="kvm-2.example")
    for minutes in (61, 31, 1):
        site.copy("db-1", minutes=minutes)
    site.copy("db-2", minutes=2)
    site.copy("dns", minutes=24, host="kvm-3.example")
    for number in range(1, 3):
        site.copy(f"web-{number}", minutes=7 * number, host="kvm-2.example", **unfrozen)


if __name__ == "__main__":
    main()
