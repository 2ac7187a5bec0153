"""Each changed file ends in one state, and "not deployed" needs evidence."""

import itertools

import pytest
import yaml

from charts_py.argocd_repository.settings import FILE as SETTINGS
from charts_py.argocd_repository.step6_accounting.file_states import EvaluationGap, Evidence, decide
from charts_py.contract.program.user_error import UserError
from tests.argocd_repository.manifests import (
    PRUNED,
    SHOP,
    URL,
    VOLUME,
    application,
    application_set,
    dangers,
    deployment,
    effects,
    not_evaluated,
    states,
    volume,
    waiver,
)
from tests.fakes.waivers import paste_waiver
from tests.repository import git

APPLICATION = {"apps/shop.yaml": application()}
MANAGED = {**SHOP, **APPLICATION, "apps/root.yaml": application("apps", name="root", cluster="in-cluster")}
INVALID = yaml.safe_dump(application("chart", name="db", helm={"valueFiles": ["/out/db.yaml"]})) + "\tx: 1\n"


def set_submodule(repository, path, digit):
    (repository.root / path).mkdir(parents=True, exist_ok=True)
    git(repository.root, "update-index", "--add", "--cacheinfo", f"160000,{digit * 40},{path}")


def test_file_is_not_deployed_only_without_any_reader_and_a_failure_always_counts():
    flags = ("is_in_directory", "is_excluded", "is_manifest", "is_compared", "changes_objects")
    readers = ("failures", "likely_readers", "possible_readers")
    choices = [(False, True)] * len(flags) + [((), (EvaluationGap(reason="a", remedy="b"),))] * len(readers)
    for values in itertools.product(*choices):
        facts = dict(zip(flags + readers, values, strict=True))
        decision = decide(Evidence(path="a.yaml", **facts))

        assert bool(decision.obstacles) == (decision.file.state == "not evaluated")
        if facts["failures"]:
            assert decision.file.state == "not evaluated"
        if facts["is_compared"] or facts["changes_objects"]:
            assert decision.file.state in ("evaluated", "not evaluated")
        if any(facts[name] for name in readers):
            assert decision.file.state != "not deployed"


def test_json_lists_each_changed_file_once_with_its_state(repository):
    before = {**MANAGED, "out/shop/main.jsonnet": "{}", SETTINGS: {"exclude": ["out/tests"]}}
    changes = {
        "Makefile": "all:",
        "out/README.md": "Hello",
        "out/copy/data.yaml": volume(),
        "out/shop/main.jsonnet": "[]",
        "out/shop/web.yaml": deployment(3),
        "out/tests/web.yaml": deployment(),
    }
    report = repository.diff(before, changes)
    expected = ["excluded", "not deployed", "not deployed", "not evaluated", "evaluated", "excluded"]
    assert [(file["path"], file["state"]) for file in report["files"]] == list(
        zip(changes, expected, strict=True)
    )


def test_summary_and_note_name_only_the_changed_manifest_that_no_application_syncs(repository):
    before = {**SHOP, **APPLICATION, "out/shop/manual/old.yaml": deployment(name="old")}
    report = repository.diff(before, {"out/shop/manual/new.yaml": deployment(name="new")})
    assert report["summary"] == "1 file changed: 1 that no Application syncs"
    assert report["notes"] == [
        "No Application in this repository syncs these changed files: out/shop/manual/new.yaml."
    ]


def test_unread_manifests_count_as_deployed_if_the_applications_read_only_a_minority(repository):
    others = {f"out/team/{name}.yaml": deployment(name=name) for name in "ab"}
    before = {**MANAGED, **others, "out/team/data.yaml": volume(namespace="team")}
    assert dangers(repository.diff(before, {"out/team/data.yaml": None})) == {"data-deleted"}


@pytest.mark.parametrize(
    "reader",
    [
        pytest.param({"more/db.yaml": INVALID}, id="invalid Application"),
        pytest.param(
            {"apps/db.yaml": application("db", name="db", plugin={"name": "x"}), "db/a": ""}, id="plugin"
        ),
        pytest.param(
            {"apps/db.yaml": application("out", name="db", repoURL="ssh://example.org/v3/config")},
            id="mirror",
        ),
        pytest.param(
            {"apps/db.yaml": application("more", name="db"), "more/apps.jsonnet": "{repoURL: 'a'}"},
            id="Applications that cannot be rendered",
        ),
    ],
)
def test_file_without_a_known_reader_is_not_evaluated_while_an_application_is_not_understood(
    repository, reader
):
    repository.commit({**MANAGED, **reader})
    git(repository.root, "remote", "add", "origin", URL)
    repository.write({"out/db.yaml": "storage: false", "out/README.md": "Hello"})
    assert states(repository.report()) == {"out/db.yaml": "not evaluated", "out/README.md": "not deployed"}


def test_constant_values_of_a_cluster_generator_are_not_wildcards(repository):
    generator = {"clusters": {"selector": {"matchLabels": {"tier": "prod"}}, "values": {"app": "blog"}}}
    before = {**MANAGED, "apps/all.yaml": application_set(generator, application("out/{{values.app}}"))}
    report = repository.diff(before, {"out/shop/web.yaml": deployment(3), "out/blog/web.yaml": deployment()})
    assert not_evaluated(report) == {("out/blog/web.yaml", "all")}
    assert yaml.safe_load(report["suggested_settings"])["clusters"][0]["labels"] == {"tier": "prod"}


@pytest.mark.parametrize("form", [".gitattributes", ".gitignore", "UTF-16", "link", "SSH host", "hydrator"])
def test_application_is_found_in_every_form_that_argo_cd_reads(repository, form):
    repository.commit({**SHOP, **APPLICATION, "blog.yaml": application("blog", name="blog")})
    git(repository.root, "remote", "add", "origin", URL)
    file = repository.root / "apps/shop.yaml"
    if form == "UTF-16":
        file.write_text(file.read_text(), encoding="utf-16")
    elif form == "link":
        file.rename(file.with_suffix(".txt"))
        file.symlink_to("shop.txt")
    elif form == "SSH host":
        repository.write({file: application(repoURL="ssh://git@ssh.example.com:443/team/config.git")})
    elif form == "hydrator":
        shop = application()
        shop["spec"]["sourceHydrator"] = {
            "drySource": shop["spec"].pop("source"),
            "syncSource": {"path": "x"},
        }
        repository.write({file: shop})
    else:
        repository.write({form: "apps/** -diff\napps/\n"})
    assert effects(repository.diff({}, {"out/shop/data.yaml": None})) == {(VOLUME, PRUNED, "eu")}


@pytest.mark.parametrize(
    "reader",
    [
        application("out/vendor/deploy", name="db"),
        application("out", name="db", directory={"recurse": True, "include": "vendor/*.yaml"}),
        application_set(
            {"git": {"repoURL": URL, "directories": [{"path": "out/v*/*"}]}}, application("{{path}}")
        ),
    ],
    ids=["path", "recursion", "generator"],
)
def test_updated_submodule_is_not_evaluated(repository, reader):
    modules = '[submodule "vendor"]\npath = out/vendor\nignore = all\n'
    repository.commit(MANAGED)
    set_submodule(repository, "out/vendor", "1")
    repository.commit({"apps/db.yaml": reader, ".gitmodules": modules})
    set_submodule(repository, "out/vendor", "2")
    assert states(repository.report()) == {"out/vendor": "not evaluated"}


def test_lfs_pointer_and_link_out_of_the_repository_are_not_evaluated(repository):
    repository.commit(MANAGED)
    repository.write({"out/shop/big.yaml": "version https://git-lfs.github.com/spec/v1\noid sha256:1\n"})
    (repository.root / "python").symlink_to("../elsewhere")
    assert states(repository.report()) == {"out/shop/big.yaml": "not evaluated", "python": "not evaluated"}
    assert "python" in {finding["file"] for finding in repository.validate({})["findings"]}


def test_unknown_field_of_an_application_makes_its_change_not_evaluated(repository):
    shop = application(policy={"automated": {"pruneLater": True}})
    report = repository.diff({**SHOP, "apps/shop.yaml": shop}, {"out/shop/data.yaml": None})
    assert not_evaluated(report) == {("out/shop/data.yaml", "shop")}
    assert "spec.syncPolicy.automated.pruneLater" in report["files"][0]["reason"]


def test_unknown_field_can_read_only_the_paths_that_it_names(repository):
    shop = application()
    shop["spec"]["overrides"] = [{"file": "../named.yaml"}]
    report = repository.diff(
        {**MANAGED, "apps/shop.yaml": shop}, {"out/named.yaml": "a: 1", "out/other.yaml": "a: 1"}
    )
    assert states(report) == {"out/named.yaml": "not evaluated", "out/other.yaml": "not deployed"}


def test_repair_of_an_invalid_file_is_not_evaluated_because_it_can_remove_objects(repository):
    before = {**MANAGED, "out/shop/data.yaml": yaml.safe_dump(volume()) + "\tx: 1\n"}
    assert states(repository.diff(before, {"out/shop/data.yaml": None})) == {
        "out/shop/data.yaml": "not evaluated"
    }


def test_application_that_syncs_itself_and_becomes_invalid_is_refused_with_its_line(repository):
    root = {key: value for key, value in MANAGED["apps/root.yaml"].items() if key != "apiVersion"}
    with pytest.raises(UserError, match=r"^apps/root.yaml:1:1: .*apiVersion"):
        repository.diff(
            {**MANAGED, "apps/root.yaml": application("apps", name="root", finalizer=True)},
            {"apps/root.yaml": root},
        )


def test_second_application_with_the_same_name_fails_the_check(repository):
    before = {**SHOP, "out/apps/shop.yaml": application(), "root.yaml": application("out/apps", name="root")}
    report = repository.diff(before, {"out/apps/trial.yaml": application("out/trial")})
    assert not_evaluated(report) == {("out/apps/trial.yaml", "shop")}


@pytest.mark.parametrize(("version", "state"), [("1.0.0", "not evaluated"), ("1.1.0", "not deployed")])
def test_edit_to_a_published_chart_needs_a_new_version(repository, version, state):
    published = application(
        name="db", repoURL="https://charts.example.com", chart="db", targetRevision="1.0.0"
    )
    chart = {"out/db/Chart.yaml": {"name": "db", "version": version}}
    assert states(repository.diff({**MANAGED, "apps/db.yaml": published}, chart)) == dict.fromkeys(
        chart, state
    )


def test_waiver_of_another_object_does_not_apply(repository):
    file = paste_waiver(repository.root, repository.diff(MANAGED, {"out/shop/data.yaml": None}))
    file.write_text(file.read_text().replace(VOLUME, f"{VOLUME}-2"))
    assert dangers(repository.report()) == {"data-deleted"}


def test_waiver_with_an_impossible_date_is_refused(repository):
    with pytest.raises(UserError, match="2999-31-01 is not a valid calendar date"):
        repository.diff(MANAGED, {SETTINGS: waiver("schema", VOLUME, "2999-31-01")})


def test_validate_reports_an_expired_waiver(repository):
    result = repository.validate({**SHOP, SETTINGS: waiver("no-such-rule", VOLUME, "2020-01-01")})
    assert [(each["rule"], each["file"]) for each in result["findings"]] == [("waiver-expired", SETTINGS)]


def test_reason_of_a_waiver_stays_text_in_markdown(repository):
    settings = waiver("not-evaluated", "shop")
    settings["waivers"][0]["reason"] = "--check`<b>bold</b>"
    repository.diff({**MANAGED, SETTINGS: settings}, {"out/shop/main.jsonnet": "{}"})
    assert (
        " ``--check`<b>bold</b>``." in repository.run("diff", "HEAD", "--directory", "out", "--markdown")[1]
    )
