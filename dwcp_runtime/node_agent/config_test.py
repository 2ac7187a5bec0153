import re
from dataclasses import fields
from pathlib import Path

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from charts_py.contract.processes.commands import CONFIG_VARIABLE
from charts_py.contract.schema.setting import to_plain_data
from charts_py.contract.settings.dwcp import AgentConfig, Amst, Hde, Networking, Peer
from dwcp_runtime.node_agent.config import ConfigError, config_path, load_config, parse_config

GENERATED = Path(__file__).parents[2] / "generated"
RUNTIME = Path(__file__).parents[1]
UNREAD = {"algorithm"}
"""`algorithm` has only one allowed value."""
VALID_CONFIG = "environment: lab\nregion: lab-1\n"


def error_lines(text):
    with pytest.raises(ConfigError) as caught:
        parse_config(text.encode(), "dwcp.yaml")
    return str(caught.value).splitlines()


def test_every_generated_config_parses():
    maps = sorted(GENERATED.glob("*/*/dwcp/dwcp/ConfigMap_*.yaml"))
    assert maps
    for path in maps:
        text = yaml.safe_load(path.read_text())["data"]["dwcp.yaml"]
        config = parse_config(text.encode(), str(path))
        assert to_plain_data(config) == yaml.safe_load(text)


def test_every_agent_setting_is_used_by_the_runtime():
    sources = [path for path in RUNTIME.rglob("*.py") if not path.name.endswith("_test.py")]
    # The transport never sees the settings, and its GET frame has fields with the same names.
    sources = [path for path in sources if not path.is_relative_to(RUNTIME / "transport")]
    code = "\n".join(path.read_text(encoding="utf-8") for path in sources)
    settings = {each.name for group in (AgentConfig, Amst, Hde, Networking) for each in fields(group)}
    unread = {name for name in settings if not re.search(rf"\.{name}\b", code)}
    assert unread == UNREAD, "contract/settings/dwcp.py has settings that nothing in dwcp_runtime/ reads"


def test_omitted_settings_use_contract_defaults():
    assert parse_config(VALID_CONFIG.encode(), "x") == AgentConfig(environment="lab", region="lab-1")


def test_peers_and_limits_are_parsed_as_written():
    text = VALID_CONFIG + (
        "networking: {rateLimit: 5000000, tcp_nodelay: false}\n"
        'peers: [{region: lab-2, endpoint: "b.example:8888", cidrs: [192.0.2.0/24]}]\n'
    )
    config = parse_config(text.encode(), "x")
    assert config.networking == Networking(rate_limit=5_000_000, tcp_nodelay=False)
    assert config.peers == (Peer(region="lab-2", endpoint="b.example:8888", cidrs=("192.0.2.0/24",)),)


@pytest.mark.parametrize(
    ("text", "location", "message"),
    [
        ("", "", "empty"),
        ("- 1", "1", "must be a mapping; found a list"),
        ("region: a", "1: environment", "missing: Environment of the region"),
        (
            VALID_CONFIG + "hde:\n  compresionLevel: 3\n",
            "4: hde.compresionLevel",
            "did you mean compressionLevel?",
        ),
        (
            VALID_CONFIG + "hde: {compressionLevel: 20}",
            "3: hde.compressionLevel",
            "must be from 1 to 19; found 20",
        ),
        (VALID_CONFIG + "hosts: [db 1]", "3: hosts[0]", "invalid format; found 'db 1'; allowed: "),
        (VALID_CONFIG + "hde: {algorithm: gzip}", "3: hde.algorithm", "found 'gzip'; allowed: zstd"),
        (VALID_CONFIG + "networking: {rateLimit: 1}", "3: networking.rateLimit", "must be >= 1000000"),
        (
            VALID_CONFIG + "networking: {tcp_nodelay: yes}",
            "3: networking.tcp_nodelay",
            "true or false; found 'yes'",
        ),
        (VALID_CONFIG + "networking: {mtu: 1_500}", "3: networking.mtu", "from 1280 to 9216; found '1_500'"),
        (
            VALID_CONFIG + f"networking: {{mtu: {'9' * 5000}}}",
            "3: networking.mtu",
            "found '" + "9" * 76 + "...",
        ),
        (VALID_CONFIG + "networking: {mtu: 1500.0}", "3: networking.mtu", "found 1500.0"),
        (VALID_CONFIG + "amst:\n  minStreams: 9\n  maxStreams: 8\n", "4: amst.minStreams", "must not exceed"),
        (VALID_CONFIG + "peers:\n- {region: lab-1, endpoint: 'a:1'}\n", "4: peers[0].region", "own region"),
        (
            VALID_CONFIG + "peers:\n- {region: b, endpoint: 'a:1'}\n- {region: b, endpoint: 'a:2'}\n",
            "5: peers[1].region",
            "b is listed twice",
        ),
        (
            VALID_CONFIG + "peers:\n- {region: b, endpoint: 'a:70000'}\n",
            "4: peers[0].endpoint",
            "invalid port 70000",
        ),
        (VALID_CONFIG + "region: x", "3: region", "duplicate key"),
        (VALID_CONFIG + "a: &x 1\nb: *x", "4", "aliases are not supported"),
        (VALID_CONFIG + "a: !!python/name:os.system x", "3", "tags are not supported"),
        ("[" * 40, "1", "nested deeper than 32 levels"),
        ("{[]: 1}", "1", "keys must be plain strings"),
    ],
)
def test_config_error_states_location_and_allowed_values(text, location, message):
    (line,) = error_lines(text)
    assert line.startswith(f"dwcp.yaml:{location}: " if location else "dwcp.yaml: ")
    assert message in line


def test_all_config_errors_are_reported_together():
    assert len(error_lines("region: A\nhde: {compressionLevel: 0}\nmtu: 1\n")) == 4


def test_missing_non_utf8_or_oversized_file_is_named_in_error(tmp_path):
    for path in (tmp_path / "none.yaml", tmp_path):
        with pytest.raises(ConfigError, match=str(path)):
            load_config(path)
    (tmp_path / "latin.yaml").write_bytes(b"region: a\nenvironment: \xe9\n")
    with pytest.raises(ConfigError, match=r"latin\.yaml: not valid UTF-8: byte 0xe9 on line 2"):
        load_config(tmp_path / "latin.yaml")
    (tmp_path / "large.yaml").write_bytes(b"#" * (1024 * 1024 + 1))
    with pytest.raises(ConfigError, match="larger than the limit of 1024 KiB"):
        load_config(tmp_path / "large.yaml")


def test_config_argument_overrides_variable_and_one_is_required():
    assert config_path("a", {CONFIG_VARIABLE: "b"}) == Path("a")
    assert config_path(None, {CONFIG_VARIABLE: "b"}) == Path("b")
    with pytest.raises(ConfigError, match="--config FILE or set NOVACRON_CONFIG"):
        config_path(None, {})


@given(st.binary(max_size=200) | st.text(alphabet="abregion:{}[]-,&*!'\"\n \t1\0\x1b\u2028").map(str.encode))
def test_arbitrary_input_parses_or_raises_config_error(data):
    try:
        parse_config(data, "x")
    except ConfigError as error:
        assert str(error).startswith("x")
