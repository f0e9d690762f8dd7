"""The records that describe the plugin sets of a cluster's nodes."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Optional


@dataclass(frozen=True)
class PluginSet:
    """The live nodes that have the same plugins, by name and version.

    `plugins` is None until the responding node has received the set.
    """

    plugins: Optional[dict[str, str]]
    nodes: list[str]


@dataclass(frozen=True)
class Plugins:
    """The plugin sets of a cluster, as one node sees them.

    `plugins` is that node's own set, which is also the first of `sets`. The `silent` nodes have not
    declared a set. An instance declares its plugins with the setting `plugin` of `start`.
    """

    plugins: dict[str, str]
    sets: list[PluginSet]
    silent: list[str]
