import stat

from dwcp_runtime.transport.query.differences import Difference, FileSummary, find_differences

PLAIN = FileSummary(stat.S_IFREG | 0o644, 3, 1, "me", "us", "", "aa")


def test_each_name_is_reported_once_with_its_most_significant_difference():
    local = {
        "same": PLAIN,
        "mine": PLAIN,
        "kind": PLAIN,
        "content": PLAIN,
        "time": PLAIN,
        "unreadable": PLAIN._replace(digest=None),
    }
    remote = {
        "same": PLAIN,
        "theirs": PLAIN,
        "kind": FileSummary(stat.S_IFDIR | 0o755),
        "content": PLAIN._replace(digest="bb"),
        "time": PLAIN._replace(modified=2),
        "unreadable": PLAIN._replace(digest=None),
    }
    expected = [
        ("content", Difference.CONTENT),
        ("kind", Difference.KIND),
        ("mine", Difference.LOCAL_ONLY),
        ("theirs", Difference.REMOTE_ONLY),
        ("time", Difference.ATTRIBUTES),
        ("unreadable", Difference.CONTENT),
    ]
    assert find_differences(local, remote, attributes=True) == expected
    assert find_differences(local, remote, attributes=False) == [
        each for each in expected if each[0] != "time"
    ]
