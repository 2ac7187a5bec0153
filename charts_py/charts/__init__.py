"""The cdk8s constructs and charts that wrap the plain manifests of `charts_py.resources`.

Start with `region.py`, which composes the app of a region from one chart for each layer. The constructs of
the built-in components are in `workloads.py`, `cluster.py` and `add_ons.py`, and their base classes in
`component.py` and `connectable.py`. `connections.py` holds the policies of `allow_from`, and
`credentials.py` and `user_workloads.py` put Secrets into the user's workloads. `manifests.py`,
`values.py`, `constant_properties.py` and `helm.py` pass data to and from Node.js, which `nodejs.py` locates
and `startup.py` starts.
"""

from __future__ import annotations

import importlib.util

from charts_py.charts import nodejs
from charts_py.contract.distributions import INSTALL_SYNTH_EXTRA
from charts_py.contract.program.user_error import MissingToolError

if importlib.util.find_spec("cdk8s") is None:
    raise MissingToolError(f"generating manifests requires cdk8s and Node.js; {INSTALL_SYNTH_EXTRA}")

# jsii reads its environment variables at import time, and only modules in this package import it.
nodejs.configure()
