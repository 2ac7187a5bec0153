import stat

from dwcp_runtime.transport.query.differences import Difference, File, differences

PLAIN = File(stat.S_IFREG | 0o644, 3, 1, "me", "us", "", "aa")


def test_each_difference_is_named_once_by_what_matters_most():
    here = {
        "same": PLAIN,
        "mine": PLAIN,
        "kind": PLAIN,
        "content": PLAIN,
        "time": PLAIN,
        "unreadable": PLAIN._replace(digest=None),
    }
    there = {
        "same": PLAIN,
        "theirs": PLAIN,
        "kind": File(stat.S_IFDIR | 0o755),
        "content": PLAIN._replace(digest="bb"),
        "time": PLAIN._replace(modified=2),
        "unreadable": PLAIN._replace(digest=None),
    }
    expected = [
        ("content", Difference.CONTENT),
        ("kind", Difference.KIND),
        ("mine", Difference.ONLY_HERE),
        ("theirs", Difference.ONLY_THERE),
        ("time", Difference.ATTRIBUTES),
        ("unreadable", Difference.CONTENT),
    ]
    assert differences(here, there, attributes=True) == expected
    assert differences(here, there, attributes=False) == [each for each in expected if each[0] != "time"]
