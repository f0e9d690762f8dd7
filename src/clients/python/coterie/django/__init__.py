"""Back ends for Django's cache, sessions and tasks, and the command `manage.py coterie_worker`.

The setting COTERIE is a dictionary of arguments for `coterie.connect`. Its additional key `start`
selects a managed node, and is True or a dictionary of node settings. `cluster()` returns the client
that the back ends share, which the application can also use, e.g. for locks.
"""

from .._shared import cluster
from ..testing._django import isolate_django_tests

__all__ = ["cluster"]

isolate_django_tests()
