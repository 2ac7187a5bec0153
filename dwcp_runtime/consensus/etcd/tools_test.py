import pytest

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.etcd.tools import environment, find_tools, ignored_variables


def write_script(directory, name, script):
    path = directory / name
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


def test_pinned_etcd_is_found_and_supported(tools):
    etcd_tools = find_tools(tools)
    assert etcd_tools.version >= (3, 6, 14)
    assert etcd_tools.etcdutl.name == "etcdutl"


def test_missing_binary_error_names_the_search_location(tmp_path, monkeypatch):
    with pytest.raises(UserError, match=f"etcd was not found in {tmp_path}"):
        find_tools(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(UserError, match="etcd was not found on PATH"):
        find_tools(None)


def test_etcd_with_a_known_bug_is_rejected(tmp_path):
    write_script(tmp_path, "etcdutl", "exit 0")
    write_script(tmp_path, "etcd", "echo 'etcd Version: 3.6.13'")
    with pytest.raises(UserError, match="GHSA-xg4h-6gfc-h4m8"):
        find_tools(tmp_path)


def test_etcd_options_and_proxy_variables_are_not_inherited():
    limits = {"PATH": "/bin", "TMPDIR": "/tmp", "GOMAXPROCS": "2", "GOMEMLIMIT": "1GiB"}
    others = {"ETCD_NAME": "b", "ETCD_VERIFY": "all", "HTTPS_PROXY": "http://proxy.example", "GODEBUG": "a=1"}
    assert environment({**others, **limits}) == limits
    assert environment({}, lambda: None) == {}
    assert ignored_variables({**others, **limits}) == ("ETCD_NAME", "ETCD_VERIFY")


def test_gomemlimit_is_set_below_the_container_limit_unless_already_set():
    limit = 512 << 20
    assert 0.5 * limit < int(environment({}, lambda: limit)["GOMEMLIMIT"]) < 0.8 * limit
    assert environment({"GOMEMLIMIT": "1GiB"}, lambda: limit) == {"GOMEMLIMIT": "1GiB"}
