"""Imports the module `tasks` of every installed application."""
import sys

from django.apps import AppConfig
from django.utils.module_loading import autodiscover_modules

from ..worker.common.signals import end_init_on_sigterm

if sys.argv[1:2] == ["queen_worker"]:  # Django imports all models before it runs the command
    end_init_on_sigterm()


class QueenConfig(AppConfig):
    name = "queen_broker.django"
    label = "queen_broker"

    def ready(self) -> None:
        autodiscover_modules("tasks")
