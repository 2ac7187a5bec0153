import pytest

from tools.check_path_methods import main, violations


@pytest.mark.parametrize(
    ("source", "count"),
    [
        ("path.exists()", 1),
        ("(root / name).is_file() or Path(name).is_symlink()", 2),
        ("asyncio.to_thread(directory(vm).is_dir)", 1),
        ("filter(Path.is_file, paths)", 1),
        ("path_checks.exists(path)", 0),
        ("asyncio.to_thread(path_checks.is_dir, path)", 0),
        ("print(entry.is_file)", 0),
        ("path.is_dir(follow_symlinks=False)", 1),
        ("entry.is_symlink()  # os.DirEntry", 0),
    ],
)
def test_only_methods_of_paths_are_reported(source, count):
    assert len(list(violations(source))) == count


def test_check_names_the_line_and_the_replacement_and_skips_tests(tmp_path, capsys):
    (tmp_path / "dwcp_runtime").mkdir()
    (tmp_path / "dwcp_runtime/store_test.py").write_text("path.exists()\n")
    assert main(tmp_path) == 0

    (tmp_path / "dwcp_runtime/store.py").write_text("\npath.exists()\n")
    assert main(tmp_path) == 1
    output = capsys.readouterr().out
    assert output.startswith("dwcp_runtime/store.py:2: ")
    assert "Use exists(path) from charts_py.contract.path_checks" in output
