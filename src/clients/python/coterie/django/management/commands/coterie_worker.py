"""The command `manage.py coterie_worker`."""

from argparse import ArgumentParser
from typing import Any

from django.core.management.base import BaseCommand, CommandError

from ....errors import Error
from ....tasks import _command
from ...worker import DjangoWorker


class Command(BaseCommand):
    help = _command.DESCRIPTION

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("modules", nargs="*", metavar="MODULE", help="Import this module in "
                            "addition to the `tasks` module of each installed application.")
        _command.add_options(parser)

    def run_from_argv(self, argv: list[str]) -> None:
        with _command.exiting_despite_stuck_threads():
            super().run_from_argv(argv)

    def handle(self, *args: str, **options: Any) -> None:
        try:
            _command.run(DjangoWorker, options)
        except Error as error:
            raise CommandError(str(error)) from error
