from dataclasses import FrozenInstanceError, dataclass, field, replace

import pytest

from charts_py.contract.records import frozen_record


def classes(decorate):
    @decorate
    class Empty:
        pass

    @decorate
    class Named(Empty):
        name: str

    @decorate
    class Account(Named):
        password: str = field(default="", repr=False)
        note: str = field(default="", compare=False)

    return Empty, Named, Account


def behavior(decorate):
    empty, named, account = classes(decorate)
    values = [empty(), named(name="a"), named(name="b"), account(name="a")]
    values += [replace(values[-1], password="secret"), replace(values[-1], note="old")]
    return [(repr(one), hash(one), [one == other for other in (*values, ("a",))]) for one in values]


def test_record_is_compared_hashed_and_printed_like_a_frozen_dataclass():
    assert behavior(frozen_record) == behavior(dataclass(frozen=True, kw_only=True))


def test_record_rejects_assignments_and_positional_arguments():
    _, named, _ = classes(frozen_record)
    with pytest.raises(FrozenInstanceError):
        named(name="a").name = "b"
    with pytest.raises(TypeError):
        named("a")


def test_record_keeps_a_method_that_the_class_defines():
    @frozen_record
    class Token:
        value: str

        def __repr__(self):
            return "(hidden)"

    assert repr(Token(value="secret")) == "(hidden)"
