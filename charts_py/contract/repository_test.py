import pytest

from charts_py.contract.repository import chart_directory, moved_copy_path


@pytest.mark.parametrize(
    "directory",
    [
        "generated/lab/east/app/shop",
        "generated/lab/east/core/app/shop",
        "generated/lab/east/app/previous/moved/shop",
        "argocd/applicationsets/app/lab/shop",
        "argocd/lab/east/app/shop",
        "argocd/rollouts/lab/app/shop",
    ],
)
def test_chart_directory_is_found_in_each_location(directory):
    assert chart_directory(f"{directory}/file.yaml") == directory


@pytest.mark.parametrize("directory", ["generated/lab/east/core/api", "argocd/applicationsets/app"])
def test_shared_directory_is_not_a_chart_directory(directory):
    assert chart_directory(f"{directory}/file.yaml") is None


def test_second_move_puts_the_copy_beside_the_first_copy():
    layer = "generated/lab/east/app"
    first = moved_copy_path(f"{layer}/shop/web.yaml", f"{layer}/cart/web.yaml")
    assert first == f"{layer}/shop/moved/cart/web.jsonnet"
    assert moved_copy_path(first, f"{layer}/search/web.yaml") == f"{layer}/shop/moved/search/web.jsonnet"
