"""Import the consensus fixtures, because these tests monitor a real consensus cluster."""

from dwcp_runtime.consensus.conftest import *  # noqa: F403 - pytest finds fixtures in a conftest's globals
