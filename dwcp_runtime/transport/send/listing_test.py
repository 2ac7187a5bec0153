import pytest

from dwcp_runtime.transport import extended_attributes
from dwcp_runtime.transport.send import listing
from dwcp_runtime.transport.send.listing import Listing, SourcePath


def test_system_managed_attributes_are_not_transferred():
    assert not extended_attributes.is_transferred("security.selinux")
    with pytest.raises(ValueError, match="unsupported"):
        list(extended_attributes.unpack(extended_attributes.pack([("security.selinux", b"x")])))


@pytest.mark.parametrize("archive", [False, True])
def test_tree_is_listed_in_batches_and_directory_completes_after_its_last_descendant(
    tmp_path, monkeypatch, archive
):
    monkeypatch.setattr(listing, "BATCH_ENTRIES", 4)
    for name in ("a/b/c", "a/d", "e"):
        (tmp_path / name).mkdir(parents=True)
        for number in range(3):
            (tmp_path / name / f"{number}").touch()
    batches = Listing(archive=archive).batches([SourcePath.from_argument(f"{tmp_path}/", "x")])
    names = [
        ([each.name for each in batch.directories], [each.name for each in batch.completed])
        for batch in batches
    ]
    assert names == [
        (["x", "x/a"], []),
        (["x/a/b", "x/a/b/c"], []),
        (["x/a/d"], ["x/a/b/c", "x/a/b"]),
        (["x/e"], ["x/a/d", "x/a"]),
        ([], ["x/e", "x"]),
    ]
