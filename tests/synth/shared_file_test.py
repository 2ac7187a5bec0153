from pathlib import Path

import pytest
import yaml

from charts_py.causes.explain import explain
from charts_py.fleet import find_region
from charts_py.fleet.empty_keys import empty_key_warnings
from charts_py.fleet.problem import FleetError, headline
from charts_py.fleet.read import read_fleet, read_for_environment, read_regions, read_sources
from charts_py.synth.ignored_settings import ignored_setting_warnings
from tests.in_process_cli import novacron
from tests.repository import ROOT, Repository, standalone_fleet_file


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def fleet(shared: str, dev: str = "", production: str = "") -> Path:
    Path("_all.yaml").write_text(shared)
    for name, text in {"dev": dev, "production": production}.items():
        Path(f"{name}.yaml").write_text(
            f"environment: {name}\nversion: 4.0.0\nregions: [{{name: {name}-1}}]\n{text}"
        )
    return Path()


def errors(directory: Path) -> list[str]:
    with pytest.raises(FleetError) as error:
        read_fleet(directory)
    return [headline(problem) for problem in error.value.problems]


@pytest.mark.parametrize(
    ("shared", "own"),
    [
        ("api: {minReplicas: 4, maxReplicas: 9}", "api: {maxReplicas: '7'}"),
        ("api: {minReplicas: '4'}", "api: {minReplicas: null, maxReplicas: '7'}"),
        ("pods: {imagePullSecrets: [a, b]}", "pods: {imagePullSecrets: [c]}"),
        ("traces: {}", "traces: null"),
        ("labels: {a: b, c: d}", "labels: {a: null}"),
        ("patches: {Service/a: {spec: {a: 1, b: 2}}}", "patches: {Service/a: {spec: {a: null}}}"),
        ("patches: {Service/a: {spec: {a: 1}}}", "patches: {Service/a: null}"),
        ("values: {a: {b: 1, c: 2}, values: {d: {e: 1}}}", "values: {a: {b: null}, values: {d: {e: null}}}"),
    ],
)
def test_environment_overrides_shared_file_as_region_overrides_defaults(shared: str, own: str) -> None:
    layered = read_fleet(fleet(f"defaults: {{{shared}}}", dev=f"defaults: {{{own}}}"))[0]

    Path("_all.yaml").unlink()
    Path("dev.yaml").write_text(
        f"environment: dev\nversion: 4.0.0\ndefaults: {{{shared}}}\nregions: [{{name: dev-1, {own}}}]"
    )
    assert layered == read_fleet(Path("dev.yaml"))[0]


def test_top_level_keys_are_inherited_also_by_a_single_file() -> None:
    shared = "images: {registry: r.example}\nargocd: {mode: hub, repoURL: 'https://example.com/a.git'}"
    dev, production = read_fleet(fleet(shared, dev="argocd: null", production="argocd: {revision: live}"))

    assert (dev.argocd.mode, dev.regions[0].images.registry) == ("none", "r.example")
    assert (production.argocd.mode, production.argocd.revision) == ("hub", "live")
    assert read_fleet(Path("production.yaml")) == (production,)
    assert find_region.in_file(Path("production.yaml"), "production-1", None).region == production.regions[0]


@pytest.mark.parametrize("shared", ["", "# defaults:\n", "---\n"])
def test_shared_file_without_settings_is_accepted(shared: str) -> None:
    assert [each.name for each in read_fleet(fleet(shared))] == ["dev", "production"]


@pytest.mark.parametrize(
    ("shared", "expected"),
    [
        ("defaults:\n  api: {minReplcas: 3}", "2:9: defaults.api.minReplcas: unknown key; did you mean"),
        ("defaults:\n  api: {spot: 3}", "2:15: defaults.api.spot: must be true or false"),
        ("defaults:\n  api: {minReplicas: 9, maxReplicas: 2}", "2:"),
        ("defaults:\n  api: {minReplicas: 900}", "2:"),
        ("defaults:\n  security: {issuer: {}}", "2:14: defaults.security.issuer.name: required"),
        ("defaults:\n\tapi: {}", "2:1: the indentation contains a tab"),
        ("- defaults", "1:1: must be a mapping"),
        ("regions: [{name: 1}]", "1:1: regions: this setting belongs to one environment"),
        ("images: {api: {tag: a}}", "1:16: images.api.tag: this setting belongs to one environment"),
    ],
)
def test_mistake_is_reported_once_at_its_line(shared: str, expected: str) -> None:
    own = "defaults: {api: {spot: false}}"
    (error,) = errors(fleet(shared, dev=own, production=own))

    assert error.startswith(f"_all.yaml:{expected}")
    assert "(in " not in error


def test_problem_of_some_environments_names_them() -> None:
    directory = fleet("defaults:\n  traces: {}", dev="runtime: false")
    (error,) = errors(directory)
    assert error.startswith("_all.yaml:2:11: defaults.traces: this setting configures NovaCron's runtime")
    assert error.endswith("(in dev)")

    with pytest.raises(FleetError, match=r"_all\.yaml:2:11"):
        read_for_environment(directory, "dev")


def test_mistake_in_an_override_is_located_in_the_environment() -> None:
    (error,) = errors(fleet("defaults: {api: {spot: true}}", dev="defaults: {api: {spot: 3}}"))
    assert error.startswith("dev.yaml:4:24: defaults.api.spot")


def test_explain_names_the_file_that_wins() -> None:
    shared = "defaults:\n  api: {minReplicas: 4}\n  traces: {}"
    sources = read_sources(fleet(shared, dev="defaults: {api: {minReplicas: 2}, traces: null}"))

    def origin(path: str) -> tuple[object, str]:
        (row,) = explain(sources, path)
        return row.value, str(row.origin)

    assert origin("production api.minReplicas") == (4, "_all.yaml:2:22")
    assert origin("dev api.minReplicas") == (2, "dev.yaml:4:31")
    assert origin("dev traces") == (None, "dev.yaml:4:43")


def test_explain_names_the_null_that_removes_a_shared_section() -> None:
    directory = fleet("defaults:\n  serviceMesh: {enabled: true}")
    Path("dev.yaml").write_text("environment: dev\nversion: 3.7.0\nregions: [{name: a, serviceMesh: null}]")

    (row,) = explain(read_sources(directory), "dev serviceMesh.enabled")
    assert (row.value, str(row.origin)) == (False, "dev.yaml:3:34")


def test_shared_file_with_an_uppercase_suffix_is_not_ignored() -> None:
    directory = fleet("defaults: {api: {spot: true}}")
    Path("_all.yaml").rename("_all.YAML")
    assert errors(directory) == ["_all.YAML: this file would be ignored; rename it to _all.yaml"]


def warnings(directory: Path) -> set[str]:
    sources = read_sources(directory)
    return set(map(headline, [*ignored_setting_warnings(sources), *empty_key_warnings(sources)]))


def test_shared_setting_is_ignored_only_if_no_environment_uses_it() -> None:
    shared = yaml.safe_dump({"defaults": {"backup": {"bucket": {"name": "backups", "region": "us-east-1"}}}})
    enabled = "defaults: {provider: aws, backup: {enabled: true}}"
    assert warnings(fleet(shared, production=enabled)) == set()

    (warning,) = warnings(fleet(shared))
    assert warning.startswith("_all.yaml:3:5: defaults.backup.bucket: this setting has no effect, because")


def test_shared_setting_that_every_environment_overrides_gets_a_warning() -> None:
    shared, own = "defaults: {api: {maxReplicas: 7}}", "defaults: {api: {maxReplicas: 8}}"
    assert warnings(fleet(shared, dev=own)) == set()

    (warning,) = warnings(fleet(shared, dev=own, production=own))
    assert warning.startswith("_all.yaml:1:18: defaults.api.maxReplicas: ")
    assert "every environment overrides it" in warning


def test_key_without_value_that_discards_shared_settings_gets_a_warning() -> None:
    (warning,) = warnings(fleet("defaults: {api: {maxReplicas: 7}}", dev="defaults:\n"))
    assert warning.startswith("dev.yaml:4:1: defaults: this key has no value, so it discards the value")


@pytest.mark.slow
def test_shared_waiver_is_unused_only_if_no_environment_needs_it(tmp_path: Path) -> None:
    secret = "{apiVersion: v1, kind: Secret, metadata: {name: key, namespace: default}, stringData: {a: b}}"
    waiver = "{rule: secret-in-plain-text, object: Secret default/key, reason: a test, expires: '2999-01-01'}"
    fleet(f"runtime: false\nwaivers:\n  - {waiver}")
    Path("fleet/manifests/dev").mkdir(parents=True)
    for file in Path().glob("*.yaml"):
        file.rename("fleet" / file)

    unused = novacron(Repository(root=tmp_path), "synth")
    assert (unused.stdout + unused.stderr).count("fleet/_all.yaml:3:5: waivers[0]") == 1

    Path("fleet/manifests/dev/key.yaml").write_text(secret)
    assert novacron(Repository(root=tmp_path), "synth").returncode == 0
    (row,) = explain(read_sources(Path("fleet")), "dev.waivers.0.rule")
    assert str(row.origin) == "fleet/_all.yaml:3:12"


@pytest.mark.parametrize("name", ["example", "staging", "production"])
def test_standalone_copy_of_an_example_fleet_file_has_the_same_regions(name: str) -> None:
    file = Path(f"{name}.yaml")
    file.write_text(standalone_fleet_file(name))
    assert read_regions(file) == read_regions(ROOT / "fleet" / file)
