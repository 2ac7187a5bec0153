import doctest
import inspect

import charts_py
from dwcp_runtime import consensus_client
from tools.docgen import python_api
from tools.docgen.pages import ROOT


def test_every_public_name_has_a_section_with_text():
    page = python_api.page()
    for name in (*charts_py.__all__, *consensus_client.__all__):
        section = page.partition(f"\n### {name}\n")[2].partition("\n##")[0]
        assert section.rpartition("```\n")[2].strip() or "pycon" in section, name
    assert "| `stateful_set` | `cdk8s.ApiObject` | The StatefulSet." in page
    assert "- `egress`: Whether to add an egress NetworkPolicy for this connection and for DNS. By" in page


def test_class_without_a_signature_has_the_constructor_that_the_introduction_states():
    page = python_api.page()
    assert "`Api(scope, id, *, region)`" in page
    for name in charts_py.__all__:
        cls = getattr(charts_py, name)
        is_component = inspect.isclass(cls) and issubclass(cls, charts_py.Component)
        if is_component and f"\n### {name}\n\n```python" not in page:
            assert list(inspect.signature(cls.__init__).parameters) == ["self", "scope", "id", "region"]


def test_settings_class_has_its_fleet_key_or_its_fields():
    page = python_api.page()
    assert "`Host` (`store.hosts[]`)" in page
    assert "| `Peer` | `region`, `endpoint`, `cidrs` |" in page


def test_examples_in_the_docstrings_run(monkeypatch):
    monkeypatch.chdir(ROOT)
    public = {name: getattr(charts_py, name) for name in charts_py.__all__}
    import cdk8s

    names = {**public, "cdk8s": cdk8s, "region": charts_py.load_region("example/local")}
    runner = doctest.DocTestRunner()
    for name, value in public.items():
        runner.run(
            doctest.DocTestParser().get_doctest(inspect.getdoc(value) or "", dict(names), name, None, 0)
        )
    assert (runner.failures, runner.tries > 5) == (0, True)
