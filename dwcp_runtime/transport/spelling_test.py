from dwcp_runtime.transport.spelling import (
    REFUSED,
    UNIDENTIFIED,
    Matches,
    colliding_names,
    match,
    name_digest,
    similarity_key,
)


def test_names_collide_if_they_differ_only_in_case_or_unicode_normalization():
    names = ["a/README", "a/caf\u00e9", "b", "A/readme", "a/CAFE\u0301", "a/cafe"]
    assert colliding_names(map(str.encode, names)) == [[0, 3], [1, 4]]
    assert colliding_names([b"caf\xe9", b"CAF\xe9"]) == [[0, 1]]


def test_lookup_result_identifies_the_entry_whatever_its_spelling():
    found = match({"notes.": name_digest("notes")}, listed=["notes", "NOTES."], local=["notes."])
    assert found == Matches(respelled={"notes": "notes."})


def test_names_with_one_entry_collide():
    lookups = {"a": name_digest("A"), "bB": name_digest("BB"), "bb": name_digest("BB")}
    found = match(lookups, listed=["A", "BB"], local=["A", *lookups])
    assert found == Matches(respelled={"BB": "bB"}, colliding={"a": "A", "bb": "bB"})


def test_unidentified_name_is_matched_only_with_a_single_similar_entry():
    lookups = {"a": UNIDENTIFIED, "bb": UNIDENTIFIED, "c": UNIDENTIFIED, "d": REFUSED}
    found = match(lookups, listed=["A", "Bb", "BB"], local=lookups)
    assert found == Matches(respelled={"A": "a"}, unidentified=["bb", "c"])


def test_similarity_key_ignores_what_any_known_file_system_ignores():
    names = (
        "Recovery-Points",
        "recovery-points. ",
        "recovery-point\N{LATIN SMALL LETTER LONG S}",
        "recovery-po\N{LATIN SMALL LETTER DOTLESS I}nts",
        "re\u200dcovery-points",
    )
    assert {similarity_key(name) for name in names} == {"recovery-points"}
