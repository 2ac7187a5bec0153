"""The fixtures of consensus, whose lab these tests watch."""

from dwcp_runtime.consensus.conftest import *  # noqa: F403 - pytest finds fixtures in a conftest's globals
