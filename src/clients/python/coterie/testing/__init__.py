"""Temporary clusters of real nodes for testing applications.

The package also registers the pytest fixtures of `coterie.testing.pytest_plugin`.
"""

from ._cluster import LocalCluster
from ._node import LocalNode

__all__ = ["LocalCluster", "LocalNode"]
