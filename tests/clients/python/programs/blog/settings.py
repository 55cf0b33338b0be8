"""A Django project. Its settings are `database`, `queen` and `pool`."""
from report import SETTINGS

SECRET_KEY = "test"
USE_TZ = True
TIME_ZONE = "Europe/Rome"
ALLOWED_HOSTS = ["127.0.0.1"]
ROOT_URLCONF = "blog.web"
INSTALLED_APPS = ["queen_broker.django", "blog", "django.contrib.contenttypes"]
DATABASES = {"default": {
    "ENGINE": "django.db.backends.postgresql", "HOST": SETTINGS["database"]["host"],
    "NAME": SETTINGS["database"]["dbname"], "USER": "queen",
    "CONN_MAX_AGE": 0 if "pool" in SETTINGS else None,
    "OPTIONS": {"pool": SETTINGS["pool"]} if "pool" in SETTINGS else {},
}}
QUEEN = {"NAME": SETTINGS["queue"], **SETTINGS.get("queen", {})}
TASKS = {"default": {"BACKEND": "queen_broker.django.backend.QueenBackend",
                     "QUEUES": [SETTINGS["queue"], SETTINGS["queue"] + "-other"],
                     "OPTIONS": {"retries": 0}}}
TASKS["persistent"] = {**TASKS["default"], "OPTIONS": {"retries": 1, "backoff": (0, 0)}}
