from charts_py.contract.schema.setting import matches


def test_pattern_does_not_match_text_with_trailing_newline():
    assert matches("^[0-9]+$", "30")
    assert not matches("^[0-9]+$", "30\n")
