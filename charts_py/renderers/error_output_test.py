from charts_py.renderers.error_output import error_message


def test_system_error_stays_readable_although_a_secret_has_its_words():
    stderr = b"Error: bad value: file: open Chart.yaml: no such file or directory"
    assert error_message(stderr, [{"password": "file", "token": "directory"}]) == (
        "bad value: (hidden): open Chart.yaml: no such file or directory."
    )
