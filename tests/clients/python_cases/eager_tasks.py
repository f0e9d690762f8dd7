"""Gives every event loop eager tasks. ../python.py --eager installs this file as sitecustomize."""

import asyncio

_initialize = asyncio.BaseEventLoop.__init__


def initialize(loop: asyncio.BaseEventLoop) -> None:
    _initialize(loop)
    loop.set_task_factory(asyncio.eager_task_factory)


asyncio.BaseEventLoop.__init__ = initialize
