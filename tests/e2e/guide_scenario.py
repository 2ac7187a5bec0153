"""Run the guides' inspection commands verbatim against a region that has been rolled out."""

from __future__ import annotations

import json
import re
from functools import partial

from charts_py.contract.names import NAMESPACE
from tests.docs.guide_examples import example
from tests.harness.kubectl import Kubectl
from tests.harness.region_tree import RegionTree
from tests.harness.report import CheckError, Report

EXPECTED_OUTPUT = {
    "kubectl get all -n novacron": [
        r"(^node-\S+ +Ready +.*\n){{{nodes}}}",
        r"(^novacron-api-\S+ +1/1 +Running +0 +.*\n){{{api}}}",
        r"^service/novacron-api +ClusterIP +\S+ +<none> +80/TCP",
        r"^deployment\.apps/novacron-api +{api}/{api}",
        r"^horizontalpodautoscaler\.autoscaling/novacron-api-hpa +Deployment/novacron-api",
        r"(^novacron-consensus-\d+ +1/1 +Running +0 +.*\n){{{members}}}",
        r"^novacron-dwcp-network +{nodes} +{nodes} +{nodes} +{nodes} +{nodes} ",
        r"(^data-novacron-consensus-\d+ +Bound +.*\n){{{members}}}",
        r"^novacron-consensus +app=novacron-consensus",
        r"SuccessfulCreate +statefulset/novacron-consensus +",
        r"(^novacron-api-\S+ +\d+m +\d+Mi *\n){{{api}}}",
        r"(^node-\S+ +250m +\d+% +512Mi +\d+% *\n){{{nodes}}}",
    ],
    "novacroncluster/production": [r"^novacroncluster\.novacron\.io/production condition met$"],
    "custom.metrics.k8s.io": [r'"name": ?"http_requests_per_second"'],
}
"""Maps a substring of each example to regular expressions that its output must match. The placeholders are
filled in with the region's counts.
"""

_READY = {
    "type": "Ready",
    "status": "True",
    "reason": "Simulated",
    "message": "set by the test",
    "lastTransitionTime": "2000-01-01T00:00:00Z",
}


def check_guide(kubectl: Kubectl, tree: RegionTree, report: Report, *, needs: str) -> None:
    report.simulated["NovaCronCluster status"] = "Ready, as the operator would report"
    for snippet in EXPECTED_OUTPUT:
        report.step(f"guide: {snippet}", partial(_check_example, kubectl, tree, snippet), needs=needs)


def _check_example(kubectl: Kubectl, tree: RegionTree, snippet: str) -> None:
    for file in tree.of_kind("NovaCronCluster"):
        status = json.dumps({"status": {"observedGeneration": 1, "conditions": [_READY]}})
        kubectl("patch", *file.kubectl_args, "--type=merge", "--subresource=status", "-p", status)
    counts = {
        "api": tree.api_replicas,
        "members": len(kubectl.items("pods", "-n", NAMESPACE, "-l", "app=novacron-consensus")),
        "nodes": len(kubectl.items("nodes")),
    }
    output = kubectl.shell(example(snippet))
    patterns = [pattern.format(**counts) for pattern in EXPECTED_OUTPUT[snippet]]
    if missing := [pattern for pattern in patterns if not re.search(pattern, output, re.MULTILINE)]:
        raise CheckError(f"missing from the output: {missing}\noutput:\n{output[:3000]}")
