"""Which team's line is the cause of an object that a change adds or removes."""

import pytest

from charts_py.causes.app_edits import AppEdits, changed_words
from charts_py.contract.manifest import object_id
from charts_py.review.model import Effect, Verdict

MAIN = """\
def build(region):
    app = RegionApp(region)
    links = Links(app)
    for workload in (links.migration, links.web):
        app.core.postgresql.add_database(workload, mount="/etc/database")
    chart = cdk8s.Chart(app, "help-desk")
    web = kplus.Deployment(chart, "web")
    app.core.postgresql.add_database(web)
    shop(app, region)
    return app
"""
SHOP = """\
def add(app):
    cart = cdk8s.Helm(cdk8s.Chart(app, NAME), "cart")
    app.core.postgresql.add_database(cart, env={"links.example.com": "uri"})
"""
FILES = {"fleet/app/main.py": MAIN, "fleet/app/shop.py": SHOP}
CALLS = {"links": ("main.py", 5), "help-desk": ("main.py", 8), "shop": ("shop.py", 3)}


@pytest.mark.parametrize("is_added", [True, False])
@pytest.mark.parametrize("team", CALLS)
def test_account_names_only_the_call_of_its_own_team(tmp_path, team, is_added):
    with_calls = {path: text.encode() for path, text in FILES.items()}
    old, new = (dict.fromkeys(FILES, b""), with_calls)[:: 1 if is_added else -1]
    for chart in CALLS:
        (tmp_path / "generated/lab/one/app" / chart).mkdir(parents=True)
    (tmp_path / "fleet/app").mkdir(parents=True)
    for path, content in new.items():
        (tmp_path / path).write_bytes(content)
    identity = object_id("Database.postgresql.cnpg.io", "novacron", f"postgresql.{team}.app")
    manifest = {"kind": "Database"}
    verdict = Verdict(
        object=identity,
        effect=Effect.CREATED if is_added else Effect.PRUNED,
        detail="",
        changes=(),
        clusters=("lab/one",),
        files=(f"generated/lab/one/core/app/{team}/Database.yaml",),
        old=None if is_added else manifest,
        new=manifest if is_added else None,
    )

    (change,) = changed_words(verdict)
    causes = AppEdits(tmp_path, FILES, old.get).lines_of(change, identity)

    assert [(cause.file.rpartition("/")[2], cause.line) for cause in causes] == [CALLS[team]]
