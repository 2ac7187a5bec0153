from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.validation.warning_summary import distinct, finding_line, summary_line


def findings(chart, rule, count, cluster="lab/a"):
    identities = (ObjectId(group="", kind="Pod", namespace=chart, name=f"p{n}") for n in range(count))
    return [
        Finding(rule, "message", cluster=cluster, object=identity, chart=chart) for identity in identities
    ]


def test_single_finding_is_listed_once_for_all_regions():
    both = findings("shop", "image-latest", 1) + findings("shop", "image-latest", 1, "lab/b")
    (line,) = map(finding_line, distinct(both))
    assert summary_line(both) == line == "image-latest: Pod shop/p0: message (lab/a and 1 more)"


def test_many_findings_are_counted_on_one_line():
    many = findings("shop", "d", 4, "lab/b")
    for count, rule in enumerate("abcd", start=1):
        many += findings("shop", rule, count)
    assert summary_line(many) == (
        "10 findings: d (4), c (3), b (2) and others. To list them, run: novacron synth --all-warnings"
    )
