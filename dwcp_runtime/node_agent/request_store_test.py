import json
import os

import pytest

from dwcp_runtime.node_agent.request_store import KEEP_SECONDS, OPEN, RequestStore
from dwcp_runtime.node_agent.transfer_request import parse_request
from tests.fakes.agent_admin import PEERS


def order(**to):
    asked = {"path": "/data/a", "name": "vm/a", "baseline": "/data/b", **to}
    return parse_request(json.dumps(asked).encode(), PEERS)


@pytest.mark.parametrize("order", [order(peer="lab-2"), order(endpoint="two:1")], ids=["region", "endpoint"])
def test_an_order_belongs_to_one_agent_until_that_leaves_it_as_it_was_given(tmp_path, order):
    first, second = RequestStore(tmp_path), RequestStore(tmp_path)
    first.keep("x", order)
    assert second.take_up() == {}
    first.leave("x")
    assert parse_request(second.take_up()["x"], PEERS) == order
    assert first.take_up() == second.take_up() == {}


def test_an_order_whose_transfer_has_ended_is_gone(tmp_path):
    orders = RequestStore(tmp_path)
    orders.keep("x", order(peer="lab-2"))
    orders.drop("x")

    assert RequestStore(tmp_path).take_up() == {}
    assert list((tmp_path / OPEN).iterdir()) == []


@pytest.mark.parametrize("name", ["x", ".x.new"])
def test_neither_an_old_order_nor_a_half_written_one_is_taken_up(tmp_path, name):
    (tmp_path / OPEN).mkdir(parents=True)
    path = tmp_path / OPEN / name
    path.write_text("{}")
    long_ago = path.stat().st_mtime - KEEP_SECONDS - 1
    os.utime(path, (long_ago, long_ago))

    assert RequestStore(tmp_path).take_up() == {}
    assert not path.exists()


def test_a_folder_that_is_not_there_has_no_orders(tmp_path):
    assert RequestStore(tmp_path / "missing").take_up() == {}
