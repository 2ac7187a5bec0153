"""After each edit of a random sequence, `novacron synth --watch` agrees with a fresh `novacron synth`.

Every edit is made in two copies of a repository: the watched one, and one in which a new process runs.
"""

import json
import os
import random
import shutil
from pathlib import Path

import pytest
import yaml

from tests import in_process_cli
from tests.argocd_repository.manifests import crd
from tests.fakes.watch_session import save, watching
from tests.repository import ROOT, Repository, changed_paths, git

EXAMPLE = ROOT / "tests/fakes/two_teams/fleet"
FLEET = "fleet/lab.yaml"
WEB = "fleet/manifests/lab/shop/web.yaml"
SECRET = "fleet/manifests/lab/shop/secret.yaml"
MAIN = """\
from pathlib import Path

import cdk8s

import helper
from charts_py import Manifests, RegionApp
from imports import constants


def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "data", namespace="shop")
    data = {{
        "main": "{number}",
        "helper": helper.VALUE,
        "import": constants.VALUE,
        "file": Path("data/value.txt").read_text(),
        "optional": str(Path("data/optional").exists()),
    }}
    metadata = {{"name": "data", "namespace": "shop"}}
    manifest = {{"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}}
    Manifests(chart, "data", [manifest])
    cdk8s.Include(chart, "included", url="data/included.yaml")
    cdk8s.Helm(chart, "cache", chart="charts/cache", release_name="cache", helm_executable={helm!r})
    return app
"""


def config_map(name, number):
    metadata = {"name": name, "namespace": "shop"}
    manifest = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"value": str(number)}}
    return yaml.safe_dump(manifest)


def edit_fleet(root, change):
    fleet = yaml.safe_load((root / FLEET).read_text())
    change(fleet)
    save(root / FLEET, yaml.safe_dump(fleet, sort_keys=False))
    return FLEET


def write(root, path, text):
    save(root / path, text)
    return path


def region_setting(root, number):
    return edit_fleet(root, lambda fleet: fleet["regions"][-1].update(api={"maxReplicas": number}))


def patch(root, number):
    patches = {"Deployment/shop/web": {"spec": {"minReadySeconds": number}}}
    return edit_fleet(root, lambda fleet: fleet["defaults"].update(patches=patches))


def add_or_remove_region(root, number):
    def change(fleet):
        fleet["regions"][1:] = [] if fleet["regions"][1:] else [{"name": "lab-2"}]

    return edit_fleet(root, change)


def layout(root, number):
    def change(fleet):
        fleet["applications"] = "shared" if fleet["applications"] == "separate" else "separate"

    return edit_fleet(root, change)


def manifest(root, number):
    return write(root, "fleet/manifests/lab/shop/settings.yaml", config_map("settings", number))


def add_or_remove_kind(root, number):
    """The AppProject must still allow a kind that the last commit has, so this edit depends on Git."""
    path = "fleet/manifests/lab/shop/quota.yaml"
    if not (root / path).exists():
        return write(root, path, "{apiVersion: v1, kind: ResourceQuota, metadata: {name: quota}, spec: {}}")
    (root / path).unlink()
    return path


def linked_manifest(root, number):
    save(root / "shared/linked.yaml", config_map("linked", number))
    return "fleet/manifests/lab/shop/linked/linked.yaml"


def image_file(root, number):
    return write(
        root, "fleet/images/shop/lab.yaml", f"web: {{image: ghcr.io/stefanprodan/podinfo:7.{number}}}"
    )


def schema(root, number):
    """Allow or forbid the value of the Widget."""
    size = {"type": "integer", "maximum": 10 if number % 2 else 1}
    definition = crd()
    definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"] = {"size": size}
    return write(root, "schemas/widget.yaml", yaml.safe_dump(definition))


def edit_output(root, number):
    file = next(root.glob("generated/lab/lab-1/**/Service_shop_web.yaml"))
    return write(root, file.relative_to(root).as_posix(), f"# edited {number}\n")


def delete_output(root, number):
    file = min(root.glob("argocd/**/*.yaml"))
    file.unlink()
    return file.relative_to(root).as_posix()


def commit(root, number):
    git(root, "add", "--all")
    git(root, "commit", "--quiet", "--allow-empty", "-m", f"change {number}")
    return f".git/refs/heads/{git(root, 'branch', '--show-current').strip()}"


def checkout(root, number):
    git(root, "checkout", "--quiet", "--force", "-b", f"branch-{number}", "first")
    return ".git/HEAD"


def app(root, number):
    helm = shutil.which("helm") or str(ROOT / ".novacron/bin/helm")
    return write(root, "fleet/app/main.py", MAIN.format(number=number, helm=helm))


def app_helper(root, number):
    return write(root, "fleet/app/helper.py", f"VALUE = '{number}'\n")


def app_import(root, number):
    return write(root, "imports/constants/__init__.py", f"VALUE = '{number}'\n")


def app_data(root, number):
    return write(root, "data/value.txt", str(number))


def app_optional_file(root, number):
    if not (root / "data/optional").exists():
        return write(root, "data/optional", "yes")
    (root / "data/optional").unlink()
    return "data/optional"


def app_include(root, number):
    return write(root, "data/included.yaml", config_map("included", number))


def app_chart(root, number):
    return write(root, "charts/cache/templates/settings.yaml", config_map("chart", number))


def breaking(path, old, new):
    """Return an edit that causes an error, followed by its repair."""
    return [
        lambda root, number: write(root, path, (root / path).read_text().replace(old, new)),
        lambda root, number: write(root, path, (root / path).read_text().replace(new, old)),
    ]


FLEET_EDITS = [
    *([region_setting], [patch], [add_or_remove_region], [layout], [manifest], [linked_manifest]),
    *([image_file], [edit_output], [delete_output], [commit], [checkout]),
    [add_or_remove_kind, commit, add_or_remove_kind, commit],
    [lambda root, number: schema(root, 0), lambda root, number: schema(root, 1)],
    breaking(FLEET, "environment:", "enviroment:"),
    breaking(SECRET, "stringData:", "sops: {mac: unchanged}\nstringData:"),
    breaking(WEB, "targetPort: http", "targetPort: missing"),
]
APP_EDITS = [
    *([app], [app_helper], [app_import], [app_data], [app_optional_file], [app_include], [app_chart]),
    *([add_or_remove_region], [checkout]),
    breaking("fleet/app/helper.py", "VALUE =", "VALUE = ="),
]


def create_repository(root, *, with_app):
    shutil.copytree(EXAMPLE / "manifests", root / "fleet/manifests")
    shutil.copy(EXAMPLE / "lab.yaml", root / FLEET)
    write(root, ".gitignore", "/.novacron/\n__pycache__/\n")
    widget = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: widget}, size: 5}"
    write(root, "fleet/manifests/lab/shop/widget.yaml", widget)
    write(root, SECRET, "apiVersion: v1\nkind: Secret\nmetadata: {name: empty}\nstringData: {}\n")
    edits = [schema, add_or_remove_region, linked_manifest]
    if with_app:
        write(root, "charts/cache/Chart.yaml", "{apiVersion: v2, name: cache, version: 1.0.0}")
        edits += [app, app_helper, app_import, app_data, app_include, app_chart]
    for edit in edits:
        edit(root, 1)
    (root / "fleet/manifests/lab/shop/linked").symlink_to("../../../../shared")
    git(root, "init", "--quiet", "-b", "main")
    return Repository(root=root)


def check_sequence(directory: Path, edit_groups, fresh_synth, *, seed, with_app=False):
    watched = create_repository(directory / "watched", with_app=with_app)
    fresh = create_repository(directory / "fresh", with_app=with_app)
    edits = [first_commit]
    for group in random.Random(seed).sample(edit_groups, len(edit_groups)):
        edits += group
    exit_codes = set()
    with watching(watched.root) as session:
        assert session.next_run()["exit_code"] == fresh_synth(fresh).returncode == 0
        for number, edit in enumerate(edits, start=10):
            path = edit(watched.root, number)
            edit(fresh.root, number)
            expected = fresh_synth(fresh)
            run = session.next_run()
            step = f"seed {seed}, edit {number} of {path}"
            if edit is checkout:
                # On a busy computer, a run can start between Git's update of the files and of HEAD.
                while path not in run["changed"]:
                    run = session.next_run()
            else:
                assert path in run["changed"], step
                for key, value in json.loads(expected.stdout).items():
                    assert key == "built" or run[key] == value, step
            assert run["exit_code"] == expected.returncode, step
            assert not changed_paths(watched.generated_files(), fresh.generated_files()), step
            exit_codes.add(run["exit_code"])
    return exit_codes


def first_commit(root, number):
    path = commit(root, number)
    git(root, "tag", "first")
    return path


def in_new_process(repository):
    return repository.novacron("synth", "--json", PYTHONDONTWRITEBYTECODE="1")


@pytest.mark.slow
def test_watch_equals_synth_after_each_edit(tmp_path):
    def in_this_process(repository):
        return in_process_cli.novacron(repository, "synth", "--json")

    assert check_sequence(tmp_path, FLEET_EDITS, in_this_process, seed=1) == {0, 1, 2}


@pytest.mark.long(seconds=90)
def test_watch_equals_a_new_process_after_each_of_many_edits(tmp_path):
    check_sequence(tmp_path, FLEET_EDITS * 2, in_new_process, seed=int(os.environ.get("SEED", "2")))


@pytest.mark.long(seconds=80)
def test_watch_equals_a_new_process_after_each_edit_of_the_app(tmp_path):
    seed = int(os.environ.get("SEED", "3"))
    assert check_sequence(tmp_path, APP_EDITS, in_new_process, seed=seed, with_app=True) == {0, 2}
