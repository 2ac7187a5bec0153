import pytest

from charts_py.contract.manifest import ObjectId
from charts_py.review.fleet.teams.routes import routes_of, shared_route_risks
from tests.fakes.routes import HOST, http_route, ingress, virtual_service

DEFAULT_BACKEND = {"ingressClassName": "internal", "defaultBackend": {"service": {"name": "web"}}}


def is_shared(added, other):
    return any(shared_route_risks(routes_of(added), {ObjectId.of(other): routes_of(other)}))


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (ingress(), ingress(gateway="other")),
        (ingress(), http_route()),
        (http_route(), virtual_service(HOST.upper())),
        (ingress(path="/api/"), http_route(path="/api")),
        (ingress(path="/api/*"), virtual_service(regex="/api/.*")),
        (virtual_service(exact="/api"), virtual_service(prefix="/api")),
        (ingress("*.example.com"), ingress()),
        (ingress("*.example.com"), ingress("*.example.com")),
        (http_route("*.example.com"), ingress("a.b.example.com")),
        (virtual_service("*.example.com"), http_route("*.b.example.com")),
        (ingress(""), ingress() | {"spec": DEFAULT_BACKEND}),
        (ingress(), ingress() | {"spec": DEFAULT_BACKEND | {"rules": [{"host": HOST}]}}),
        (http_route(""), http_route("")),
        (virtual_service("*"), virtual_service("*", namespace="edge", gateway="internal")),
    ],
)
def test_same_host_and_path_is_shared(one, other):
    assert is_shared(one, other)
    assert is_shared(other, one)


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (ingress(), ingress("shop.example.com")),
        (ingress(), http_route(path="/shop")),
        (ingress(), virtual_service(prefix="/shop")),
        (ingress("*.example.com"), ingress("a.b.example.com")),
        (http_route("*.example.com"), ingress("example.com")),
        (ingress(""), ingress()),
        (ingress(""), ingress("", gateway="other")),
        (http_route("", sectionName="shop"), http_route("", sectionName="pay")),
        (ingress(), http_route(kind="Service")),
        (ingress(), virtual_service(gateway="mesh")),
    ],
)
def test_other_host_path_or_gateway_is_not_shared(one, other):
    assert not is_shared(one, other)
    assert not is_shared(other, one)


@pytest.mark.parametrize("route", [ingress(), http_route(), virtual_service()])
@pytest.mark.parametrize("value", [None, 7, [None, 7], {"a": []}])
def test_malformed_spec_serves_nothing(route, value):
    assert not routes_of(route | {"spec": dict.fromkeys(route["spec"], value)})
