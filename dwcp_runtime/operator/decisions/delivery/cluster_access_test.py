import base64
import json

import pytest
import yaml

from charts_py.contract import labels
from dwcp_runtime.operator.decisions.conditions import ReconcileBlockedError
from dwcp_runtime.operator.decisions.delivery.cluster_access import (
    ClusterAccess,
    access_from_secret,
    registered_region,
)

SERVER = "https://10.0.0.1:6443"


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def secret(secret_labels=None, **data):
    metadata = {"name": "us", "namespace": "novacron-system", "labels": secret_labels or {}}
    return {
        "metadata": metadata,
        "data": {key.replace("_", "."): encoded(value) for key, value in data.items()},
    }


def kubeconfig(cluster=None, user=None, **extra):
    return yaml.safe_dump(
        {
            "clusters": [{"name": "c", "cluster": {"server": SERVER, **(cluster or {})}}],
            "users": [{"name": "u", "user": user or {"token": "t"}}],
            "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
            "current-context": "x",
            **extra,
        }
    )


def argocd(**config):
    return json.dumps({"bearerToken": "t", "tlsClientConfig": {"caData": encoded("CA")}, **config})


@pytest.mark.parametrize(
    "cluster_secret",
    [
        secret(kubeconfig=kubeconfig({"certificate-authority-data": encoded("CA")})),
        secret(kubeconfig="\ufeff" + kubeconfig({"certificate-authority-data": encoded("CA")})),
        secret(server=f"{SERVER}/\n", token="t\n", ca_crt="CA"),
        secret({labels.ARGOCD_SECRET: "cluster"}, name="us", server=SERVER, config=argocd()),
    ],
    ids=["kubeconfig", "kubeconfig with a BOM", "server and token", "Argo CD's"],
)
def test_every_secret_format_yields_the_same_cluster_access(cluster_secret):
    assert access_from_secret(cluster_secret) == ClusterAccess(server=SERVER, token="t", ca_certificate="CA")


def test_client_certificate_is_accepted_instead_of_a_token():
    user = {"client-certificate-data": encoded("C"), "client-key-data": encoded("K")}
    access = access_from_secret(secret(kubeconfig=kubeconfig(user=user)))
    assert (access.token, access.certificate, access.key) == (None, "C", "K")


def test_region_name_comes_from_the_label_or_the_argocd_cluster_name():
    assert registered_region(secret({labels.REGION: "eu"})) == "eu"
    assert registered_region(secret({labels.ARGOCD_SECRET: "cluster"}, name="eu")) == "eu"
    assert registered_region(secret({labels.ARGOCD_SECRET: "repository"}, name="eu")) is None


@pytest.mark.parametrize(
    ("cluster_secret", "message"),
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
def test_unusable_secret_is_rejected_with_its_name_and_the_cause(cluster_secret, message):
    with pytest.raises(ReconcileBlockedError, match=message) as error:
        access_from_secret(cluster_secret)
    assert "novacron-system/us" in str(error.value)


def test_access_repr_hides_token_and_key():
    assert "hidden" not in repr(ClusterAccess(server=SERVER, token="hidden", key="hidden"))
