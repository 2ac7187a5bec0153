import os
from pathlib import Path

import pytest

from charts_py.fleet.problem import FleetError, headline
from charts_py.fleet.read import read_fleet
from charts_py.fleet.yaml_reader import MAX_FILE_BYTES


def write(directory: Path, name: str, regions: str = "[{name: a}]", extra: str = "") -> Path:
    file = directory / f"{name}.yaml"
    file.write_text(f"environment: {name}\nversion: 3.0.0\nregions: {regions}\n{extra}")
    return file


def error_headlines(location: Path, directory: Path) -> list[str]:
    with pytest.raises(FleetError) as error:
        read_fleet(location)
    return [headline(problem).replace(f"{directory.as_posix()}/", "") for problem in error.value.problems]


def test_directory_yields_environments_sorted_by_name(tmp_path: Path) -> None:
    for name in ("b", "a"):
        write(tmp_path, name)
    (tmp_path / "README.md").write_text("not a fleet file")
    (tmp_path / ".hidden.yaml").write_text("not a fleet file")
    assert [environment.name for environment in read_fleet(tmp_path)] == ["a", "b"]


def test_fleet_file_can_be_passed_directly_or_through_symlink(tmp_path: Path) -> None:
    file = write(tmp_path, "a")
    (tmp_path / "elsewhere").mkdir()
    link = tmp_path / "elsewhere" / "a.yaml"
    link.symlink_to(file)
    assert read_fleet(link) == read_fleet(file) == read_fleet(link.parent)


def test_errors_of_all_files_are_reported_together(tmp_path: Path) -> None:
    write(tmp_path, "a", "[{name: A}]")
    write(tmp_path, "b", "[{name: b, spot: true}]")
    (tmp_path / "c.yml").write_text("")
    assert [line.split(":")[0] for line in error_headlines(tmp_path, tmp_path)] == [
        "a.yaml",
        "b.yaml",
        "c.yml",
    ]


def test_directory_without_fleet_files_error_says_what_to_create(tmp_path: Path) -> None:
    assert error_headlines(tmp_path, tmp_path.parent) == [
        f"{tmp_path.name}: the directory contains no fleet file; create <environment>.yaml, for "
        "example production.yaml"
    ]


def test_missing_directory_is_reported(tmp_path: Path) -> None:
    assert error_headlines(tmp_path / "fleet", tmp_path) == [
        "fleet: directory not found; a fleet is a directory of <environment>.yaml files"
    ]


def test_yml_suffix_is_reported_instead_of_ignored(tmp_path: Path) -> None:
    write(tmp_path, "a")
    (tmp_path / "b.yml").write_text("")
    assert error_headlines(tmp_path, tmp_path) == ["b.yml: this file would be ignored; rename it to b.yaml"]


def test_fleet_file_in_subdirectory_is_reported_instead_of_ignored(tmp_path: Path) -> None:
    write(tmp_path, "a")
    (tmp_path / "eu" / "west").mkdir(parents=True)
    (tmp_path / "eu" / "notes.md").write_text("no fleet file")
    assert len(read_fleet(tmp_path)) == 1
    write(tmp_path / "eu" / "west", "b")
    assert error_headlines(tmp_path, tmp_path) == [
        "eu/west/b.yaml: this file would be ignored; move it to b.yaml"
    ]


def test_quoted_numbers_and_booleans_are_accepted(tmp_path: Path) -> None:
    settings = "api: {{minReplicas: {0}3{0}, recommender: {0}true{0}}}"
    plain = read_fleet(write(tmp_path, "a", f"[{{name: a, {settings.format('')}}}]"))
    assert read_fleet(write(tmp_path, "a", f"[{{name: a, {settings.format(chr(34))}}}]")) == plain
    file = write(tmp_path, "a", "[{name: a, api: {minReplicas: 'three'}}]")
    assert error_headlines(file, tmp_path) == [
        'a.yaml:3:40: regions[0].api.minReplicas: must be a whole number from 1 to 100; found "three"'
    ]


@pytest.mark.parametrize(
    ("regions", "position"),
    [
        ("\n  - name: a\n    api:\n      minReplicas:\u00a03", "6:19: regions[0].api"),
        ("\n  - name: a\n   \u00a0api:\n      minReplicas: 3", "5:4"),
        ("\n  - name: a\n    api:\n      minReplicas:\u00a03\n      maxReplicas: 4", "6:19"),
        ("\n  - name: a\n\u00a0   api:\n      minReplicas: 3\n    dwcp: {}", "5:1"),
        ("\n  - name: a\n    home:\u00a0x\n    spot: 1", "5:10"),
    ],
)
def test_no_break_space_is_reported_at_its_position(tmp_path: Path, regions: str, position: str) -> None:
    [*_, headline] = error_headlines(write(tmp_path, "a", regions), tmp_path)
    assert headline.startswith(f"a.yaml:{position}")
    assert "a no-break space (U+00A0); replace it with an ordinary space" in headline


def test_unreadable_and_special_files_are_reported_without_blocking(tmp_path: Path) -> None:
    (tmp_path / "folder.yaml").mkdir()
    os.mkfifo(tmp_path / "pipe.yaml")
    (tmp_path / "gone.yaml").symlink_to("nowhere")
    (tmp_path / "loop.yaml").symlink_to("loop.yaml")
    (tmp_path / "null.yaml").symlink_to("/dev/null")
    assert error_headlines(tmp_path, tmp_path) == [
        "folder.yaml: not a regular file",
        "gone.yaml: cannot read the file: No such file or directory",
        "loop.yaml: cannot read the file: Too many levels of symbolic links",
        "null.yaml: not a regular file",
        "pipe.yaml: not a regular file",
    ]


def test_oversized_file_is_read_only_up_to_limit(tmp_path: Path) -> None:
    with (tmp_path / "a.yaml").open("wb") as file:
        file.truncate(1000 * MAX_FILE_BYTES)
    assert error_headlines(tmp_path, tmp_path) == [
        "a.yaml: the file is larger than 1024 KiB, the limit for a fleet file"
    ]


HUB = "argocd: {mode: hub, repoURL: 'https://example.com/x.git'}\n"


def test_regions_of_the_same_name_do_not_share_a_cluster_by_default(tmp_path: Path) -> None:
    write(tmp_path, "a", extra=HUB)
    write(tmp_path, "b", extra=HUB)
    assert error_headlines(tmp_path, tmp_path) == [
        "b.yaml:3:18: regions[0].cluster: a/a already uses cluster a, "
        "and the Argo CD hub identifies clusters by name; give this region a different cluster name, "
        "or set `cluster: a` to share it"
    ]


def test_cluster_names_can_repeat_without_shared_hub(tmp_path: Path) -> None:
    write(tmp_path, "a", extra=HUB)
    write(tmp_path, "b")
    assert len(read_fleet(tmp_path)) == 2


def test_environment_defined_in_two_files_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "b.yaml").write_text(write(tmp_path, "a").read_text())
    [headline] = error_headlines(tmp_path, tmp_path)
    assert headline.startswith("b.yaml:1:14: environment: must match the file name, b;")
