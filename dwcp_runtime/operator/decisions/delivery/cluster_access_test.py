import base64
import json

import pytest
import yaml

from charts_py.contract import labels
from dwcp_runtime.operator.decisions.conditions import HinderedError
from dwcp_runtime.operator.decisions.delivery.cluster_access import Access, access_of, region_of

SERVER = "https://10.0.0.1:6443"


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def secret(marks=None, **data):
    metadata = {"name": "us", "namespace": "novacron-system", "labels": marks or {}}
    return {
        "metadata": metadata,
        "data": {key.replace("_", "."): encoded(value) for key, value in data.items()},
    }


def kubeconfig(cluster=None, user=None, **more):
    return yaml.safe_dump(
        {
            "clusters": [{"name": "c", "cluster": {"server": SERVER, **(cluster or {})}}],
            "users": [{"name": "u", "user": user or {"token": "t"}}],
            "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
            "current-context": "x",
            **more,
        }
    )


def argocd(**config):
    return json.dumps({"bearerToken": "t", "tlsClientConfig": {"caData": encoded("CA")}, **config})


@pytest.mark.parametrize(
    "found",
    [
        secret(kubeconfig=kubeconfig({"certificate-authority-data": encoded("CA")})),
        secret(kubeconfig="\ufeff" + kubeconfig({"certificate-authority-data": encoded("CA")})),
        secret(server=f"{SERVER}/\n", token="t\n", ca_crt="CA"),
        secret({labels.ARGOCD_SECRET: "cluster"}, name="us", server=SERVER, config=argocd()),
    ],
    ids=["kubeconfig", "kubeconfig with a BOM", "server and token", "Argo CD's"],
)
def test_a_cluster_is_found_by_each_form_of_secret(found):
    assert access_of(found) == Access(server=SERVER, token="t", authority="CA")


def test_a_client_certificate_does_as_well_as_a_token():
    user = {"client-certificate-data": encoded("C"), "client-key-data": encoded("K")}
    found = access_of(secret(kubeconfig=kubeconfig(user=user)))
    assert (found.token, found.certificate, found.key) == (None, "C", "K")


def test_a_secret_says_which_region_it_is_for():
    assert region_of(secret({labels.REGION: "eu"})) == "eu"
    assert region_of(secret({labels.ARGOCD_SECRET: "cluster"}, name="eu")) == "eu"
    assert region_of(secret({labels.ARGOCD_SECRET: "repository"}, name="eu")) is None


@pytest.mark.parametrize(
    ("found", "words"),
    [
        (secret(), "no cluster credentials"),
        (secret(kubeconfig="a: [b"), "not valid YAML"),
        (secret(kubeconfig=""), "no value for kubeconfig"),
        (secret(kubeconfig=kubeconfig(user={"exec": {"command": "aws"}})), "uses exec"),
        (secret(kubeconfig=kubeconfig({"insecure-skip-tls-verify": True})), "disables TLS verification"),
        (secret(kubeconfig=kubeconfig(contexts=[])), "without the context 'x'"),
        (secret(kubeconfig=kubeconfig({"certificate-authority-data": "%"})), "not base64-encoded text"),
        (secret(server="http://10.0.0.1", token="t"), "does not start with https://"),
        (secret(server=SERVER), "neither a token nor a client certificate"),
        (secret(server=SERVER, config="{"), "not valid JSON"),
        (secret(server=SERVER, config=argocd(awsAuthConfig={"clusterName": "a"})), "only Argo CD supports"),
    ],
)
def test_a_secret_that_leads_nowhere_is_told_of_without_its_content(found, words):
    with pytest.raises(HinderedError, match=words) as error:
        access_of(found)
    assert "novacron-system/us" in str(error.value)


def test_nothing_secret_is_in_what_is_logged_of_an_access():
    assert "hidden" not in repr(Access(server=SERVER, token="hidden", key="hidden"))
