"""The command `manage.py coterie_worker`."""

import sys
from argparse import ArgumentParser
from typing import Any

from django.core.management.base import BaseCommand, CommandError

from ....errors import Error
from ....tasks import _command
from ...worker import DjangoWorker


class Command(BaseCommand):
    help = _command.DESCRIPTION
    _is_command_line = False  # A program can also call the command, e.g. with `call_command`.

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("modules", nargs="*", metavar="MODULE", help="Import this module in "
                            "addition to the `tasks` module of each installed application.")
        _command.add_options(parser)

    def run_from_argv(self, argv: list[str]) -> None:
        self._is_command_line = argv[1:] == sys.argv[1:]
        with _command.exiting_despite_stuck_threads():
            super().run_from_argv(argv)

    def handle(self, *args: str, **options: Any) -> None:
        try:
            _command.run(DjangoWorker, options, is_command_line=self._is_command_line)
        except Error as error:
            raise CommandError(str(error)) from error
