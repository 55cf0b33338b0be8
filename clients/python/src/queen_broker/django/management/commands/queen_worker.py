"""manage.py queen_worker"""
import argparse
from typing import Any

from django.core.management.base import BaseCommand, CommandParser

from ....command import add_worker_arguments, run_worker


class Command(BaseCommand):
    help = "Runs the tasks, consumers and schedules of the project."

    def create_parser(self, prog_name: str, subcommand: str, **options: Any) -> CommandParser:
        return super().create_parser(prog_name, subcommand, allow_abbrev=False, **options)

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        add_worker_arguments(parser)

    def handle(self, *args: object, **options: Any) -> None:
        run_worker("queen_broker.django:app", argparse.Namespace(**options))
