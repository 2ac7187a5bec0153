"""`postgresql.configuration` and `redis.configuration`, from the fleet file to the manifests."""

import pytest

from charts_py.fleet.check import FleetSource, check_document
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.resources import redis
from charts_py.resources.postgresql import postgresql

HEAD = """\
environment: lab
version: 3.7.0
defaults:
  security: {certificates: cert-manager, issuer: {name: ca}}
"""
GUIDE = """\
  postgresql:
    configuration:
      max_connections: 1000
      shared_buffers: 4GB
      effective_cache_size: 12GB
      work_mem: 16MB
      maintenance_work_mem: 2GB
    resources: {requests: {cpu: 8, memory: 64Gi}}
  redis:
    configuration:
      maxmemory: 8gb
      maxmemory-policy: allkeys-lru
      save: ""
"""


def checked(defaults, region=""):
    text = f"{HEAD}{defaults}regions:\n  - name: a\n    {region}\n"
    return check_document(read_yaml(text.encode(), "lab.yaml"), "lab")


def generated(defaults, region=""):
    """Return the PostgreSQL parameters and the lines of the Redis configuration."""
    source = checked(defaults, region)
    assert isinstance(source, FleetSource), source
    (loaded_region,) = source.environment.regions
    objects = {
        each["kind"]: each for each in (*postgresql.manifests(loaded_region), *redis.manifests(loaded_region))
    }
    lines = objects["ConfigMap"]["data"][redis.CONFIGURATION_FILE].splitlines()
    return objects["Cluster"]["spec"]["postgresql"]["parameters"], lines


def test_values_of_the_deployment_guide_replace_the_derived_values():
    parameters, lines = generated(GUIDE)
    assert parameters == {
        "max_connections": "1000",
        "shared_buffers": "4GB",
        "effective_cache_size": "12GB",
        "work_mem": "16MB",
        "maintenance_work_mem": "2GB",
    }
    assert [line for line in lines if line.startswith(("maxmemory", "save"))] == [
        "maxmemory 8gb",
        "maxmemory-policy allkeys-lru",
        'save ""',
    ]


def test_region_overrides_or_removes_single_parameters():
    region = "postgresql: {configuration: {work_mem: 1GB, shared_buffers: null, random_page_cost: 1.10}}"
    parameters, _ = generated(GUIDE, region)
    assert (parameters["work_mem"], parameters["shared_buffers"]) == ("1GB", "16GB")
    assert (parameters["max_connections"], parameters["random_page_cost"]) == ("1000", "1.10")


def test_switches_keep_their_spelling():
    parameters, lines = generated(
        "  postgresql: {configuration: {jit: 'off'}}\n  redis: {configuration: {activedefrag: 'yes'}}\n"
    )
    assert parameters["jit"] == "off"
    assert "activedefrag yes" in lines


def test_postgresql_parameter_in_another_case_is_not_set_twice():
    parameters, _ = generated("  postgresql: {configuration: {Work_Mem: 1GB}}\n  redis: {}\n")
    assert [name for name in parameters if name.lower() == "work_mem"] == ["Work_Mem"]


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("postgresql: {configuration: {archive_command: x}}", "is managed by CloudNativePG"),
        ("postgresql: {configuration: {work mem: 1GB}}", "is not a valid PostgreSQL parameter name"),
        ("redis: {configuration: {requirepass: x}}", "is reserved"),
        ("redis: {configuration: {MAXMEMORY: 1gb}}", "is not a valid Redis directive"),
        ('redis: {configuration: {timeout: "1\\nport 1"}}', "a single line"),
    ],
)
def test_parameter_that_would_break_the_database_is_rejected_with_its_line(setting, message):
    (problem,) = checked(f"  {setting}\n")
    assert message in problem.message
    assert problem.location.line == 5
