"""No output of `novacron diff` or `novacron validate` contains a secret, but rules see the real values."""

import json
import random
import string

import pytest
import yaml

from charts_py.contract.finding import Finding
from charts_py.contract.program.user_error import UserError
from charts_py.contract.risks import RiskRule
from charts_py.review import risks
from charts_py.review.rule_registry import Rule
from tests.argocd_repository.manifests import application, deployment

DIFF = ("diff", "HEAD", "--directory", "out")
COMMANDS = (
    *((*DIFF, option) for option in ("--full", "--markdown", "--html", "--json")),
    *(("validate", "out", *options) for options in ((), ("--github",), ("--sarif",), ("--json",))),
)


def secret_object(value, field="stringData"):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, field: {"DB": value}}


def with_container(name, **fields):
    manifest = deployment(name=name)
    manifest["spec"]["template"]["spec"]["containers"][0].update(fields)
    return manifest


def helm_values(secret):
    return {
        "extraObjects": [secret_object(secret()), secret_object(secret(), "data")],
        "extraManifests": [yaml.safe_dump(secret_object(secret()))],
        "env": [{"name": "DB_PASSWORD", "value": secret()}, {"value": secret(), "name": "API_TOKEN"}],
        "args": ["--password", secret()],
        "auth": {"password": f"{secret()} {secret()}\n{secret()}"},
        "url": f"postgres://app:{secret()}@db/app",
        "visible": "in-the-report",
    }


def chart(name, **helm):
    manifest = application(name=name)
    source = {
        "repoURL": "file:///no-such-repository",
        "chart": "web",
        "targetRevision": "1.0.0",
        "helm": helm,
    }
    manifest["spec"]["source"] = source
    return manifest


def manifests(rng, secret):
    """Return objects that have a secret in each place where the diff promises to find one."""

    def dump(value):
        style = rng.choice((None, None, "'", '"'))
        width = rng.choice((20, 200))
        return yaml.safe_dump(value, default_flow_style=rng.random() < 0.3, default_style=style, width=width)

    patch = [{"op": "add", "path": "/data/DB", "value": secret()}]
    return [
        secret_object(secret()),
        with_container("env", env=[{"name": "DB_PASSWORD", "value": int(secret(string.digits[1:]))}]),
        with_container(
            "text", env=f"DB_PASSWORD={secret()}", ports=[{"containerPort": f"a://b:{secret()}@c"}]
        ),
        chart("object", valuesObject=helm_values(secret)),
        *(chart(f"text-{number}", values=dump(helm_values(secret))) for number in range(4)),
        chart("plain", values=yaml.safe_dump(helm_values(secret))),
        chart("json", values=json.dumps(helm_values(secret))),
        chart("template", values="{{ if .a }}\nname: {{ .b }}\n" + yaml.safe_dump(helm_values(secret))),
        chart("broken", values=dump(helm_values(secret)) + "]"),
        chart("alias", values=f"a: &a {secret()}\nauth: {{password: *a}}"),
        chart("parameter", parameters=[{"name": "extraObjects[0].stringData.DB", "value": secret()}]),
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "patch"}, "data": {"a": dump(patch)}},
    ]


def output_of(repository, command, capsys):
    try:
        output = repository.run(*command)[1]
    except UserError as error:
        output = str(error)
    return output + capsys.readouterr().err


@pytest.fixture
def secrets():
    """A function that returns a new secret, and remembers it in `created`."""
    rng = random.Random(1)

    def secret(alphabet=string.ascii_lowercase):
        secret.created.append("".join(rng.choices(alphabet, k=12)))
        return secret.created[-1]

    secret.created = []
    return secret


@pytest.mark.slow
def test_no_format_prints_a_secret_of_an_added_changed_or_removed_object(repository, secrets, capsys):
    rng = random.Random(2)
    before, after = manifests(rng, secrets), manifests(rng, secrets)
    repository.commit({"out/a.yaml": before})
    for content in (after, [{**each, "metadata": {"name": f"new-{n}"}} for n, each in enumerate(after)]):
        repository.write({"out/a.yaml": content})
        for command in COMMANDS:
            output = output_of(repository, command, capsys)
            assert [each for each in secrets.created if each in output] == [], command
            assert ("hidden value" if command[0] == "diff" else "got integer, expected string") in output


@pytest.mark.slow
@pytest.mark.parametrize("form", ["!{}", "*{}", "!!bool {}", "{}: a: b", '"{}\\q"', "@{}", "{{{}", "!{}!a b"])
def test_no_error_quotes_a_secret_that_is_invalid_yaml(repository, secrets, capsys, form):
    repository.commit({"out/web.yaml": deployment()})
    value = form.format(secrets())
    repository.write({"out/db.yaml": yaml.safe_dump(secret_object("VALUE")).replace("VALUE", value)})
    for command in COMMANDS:
        assert secrets.created[0] not in output_of(repository, command, capsys), command


def test_risk_that_quotes_a_secret_is_redacted(repository, monkeypatch):
    def careless_rule(review):
        yield Finding(RiskRule.SECRET_IN_GIT, f"it has {review.new['stringData']['DB']}", "see a://b:other@c")

    monkeypatch.setattr(risks, "rules_for", lambda event: [Rule(event, careless_rule)])
    report = json.dumps(
        repository.diff({"out/web.yaml": deployment()}, {"out/db.yaml": secret_object("s3cret!")})
    )
    assert "it has (hidden value 1)" in report
    assert "s3cret" not in report
    assert "b:other@" not in report


def test_helm_values_keep_their_text_around_a_secret(repository):
    values = "# kept\nimage: example.com/reset-password:1.0\nenv:\n- name: DB_PASSWORD\n  value: {} # too\n"
    repository.commit({"out/a.yaml": chart("web", values=values.format("old-one"))})
    repository.write({"out/a.yaml": chart("web", values=values.format("new-one"))})
    assert json.dumps(values.format("(hidden value 2)")) in repository.run(*DIFF, "--json")[1]


def test_rules_see_the_tag_of_an_image_whose_name_ends_like_a_credential(repository):
    old, new = (
        with_container("web", image=f"example.com/reset-password:{tag}") for tag in ("3.0.0", "1.0.0")
    )
    repository.commit({"out/web.yaml": old})
    repository.write({"out/web.yaml": new})
    code, output = repository.run(*DIFF, "--fail-on", "warning")
    assert code == 1
    assert "3.0.0 -> 1.0.0" in output
