from dwcp_runtime.transport.send.comparison import colliding_names


def test_names_collide_if_they_differ_only_in_case_or_unicode_normalization():
    names = ["a/README", "a/caf\u00e9", "b", "A/readme", "a/CAFE\u0301", "a/cafe"]
    assert colliding_names(map(str.encode, names)) == [[0, 3], [1, 4]]
    assert colliding_names([b"caf\xe9", b"CAF\xe9"]) == [[0, 1]]
