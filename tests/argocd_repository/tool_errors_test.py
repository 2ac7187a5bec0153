"""The errors of the real helm and kustomize explain the problem, but quote no secret."""

import base64
import json

import pytest

from tests.argocd_repository.manifests import application, deployment
from tests.fakes.source_repositories import chart, config_map

pytestmark = pytest.mark.usefixtures("tools")

SECRET = "zq7Xw-kp3Vj"
FAIL = '{{ fail (printf "unexpected settings: %v" .Values) }}'
SECRET_OBJECT = "apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData:\n"


def helm(template=FAIL, files=(), **options):
    all_files = {**chart("out/shop"), "out/shop/templates/a.yaml": template}
    all_files |= {f"out/shop/{name}": content for name, content in dict(files).items()}
    return {**all_files, "apps/shop.yaml": application(helm=options)}


def kustomize(files=(), **settings):
    all_files = {"kustomization.yaml": settings, **dict(files)}
    return {f"out/shop/{name}": content for name, content in all_files.items()}


def generator(**fields):
    return [{"name": "db", **fields}]


CASES = {
    "default values": (helm(files={"values.yaml": f"auth: {{password: {SECRET}}}"}), "unexpected settings"),
    "values file": (
        helm(files={"prod.yaml": f"url: postgres://app:{SECRET}@db"}, valueFiles=["prod.yaml"]),
        "unexpected settings",
    ),
    "inline values": (helm(values=f"apiKey: |\n  first\n  {SECRET}\n"), "replicas:1"),
    "values object": (helm(valuesObject={"env": [{"name": "API_TOKEN", "value": SECRET}]}), "API_TOKEN"),
    "parameter": (helm(parameters=[{"name": "db.password", "value": SECRET}]), "unexpected settings"),
    "file parameter": (
        helm(files={"key": SECRET}, fileParameters=[{"name": "privateKey", "path": "key"}]),
        "unexpected settings",
    ),
    "encoded value": (helm("{{ fail (b64enc .Values.token) }}", values=f"token: {SECRET}"), "a.yaml:1"),
    "escaped value": (
        helm("{{ fail (quote .Values.token) }}", valuesObject={"token": f'a"\n{SECRET}'}),
        "a.yaml:1",
    ),
    "alias in values": (helm(values=f"# An unknown anchor\nanything: *{SECRET}"), "unknown anchor"),
    "tag in a template": (helm(f"{SECRET_OBJECT}  DB: !!int {SECRET}"), "cannot decode"),
    "key in a template": (helm(f"{SECRET_OBJECT}  DB: {{{{ `{{{{{SECRET}}}}}` }}}}"), "invalid map key"),
    "literal": (kustomize(secretGenerator=generator(literals=[f"DB={SECRET}", "other"])), "literal source"),
    "literal without a key": (kustomize(secretGenerator=generator(literals=[SECRET])), "expected key=value"),
    "env file": (
        kustomize({"db.env": f"DB={SECRET}\nDB={SECRET}\n"}, secretGenerator=generator(envs=["db.env"])),
        "illegally repeats",
    ),
    "patch": (
        kustomize(patches=[{"patch": f"{SECRET_OBJECT}  DB: {SECRET}: ["}]),
        "unable to parse SM or JSON patch",
    ),
    "resource": (kustomize({"db.yaml": f"{SECRET_OBJECT}  DB: *{SECRET}"}, resources=["db.yaml"]), "db.yaml"),
    "generated Secret": (
        kustomize(
            {"a.yaml": config_map("a")},
            resources=["a.yaml"],
            secretGenerator=generator(literals=[f"DB={SECRET}"]),
            replacements=[{"source": {"kind": "Secret", "fieldPath": "data.DB.a"}, "targets": [{}]}],
        ),
        "wrong node kind",
    ),
}


@pytest.mark.parametrize(("files", "explanation"), CASES.values(), ids=CASES)
def test_error_of_a_tool_quotes_no_secret(repository, files, explanation):
    before = {"out/web.yaml": deployment(), "apps/web.yaml": application("out", name="web")}
    report = repository.diff(before, {"apps/shop.yaml": application(), **files})
    for messages in (report["risks"] + report["not_evaluated"], repository.validate({})["findings"]):
        output = json.dumps(messages)
        assert explanation in output
        for part in (*SECRET.split("-"), base64.b64encode(SECRET.encode()).decode()[:8]):
            assert part not in output
