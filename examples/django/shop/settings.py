"""PGHOST, PGUSER, PGPASSWORD and PGDATABASE name the database, and QUEEN_URL the broker."""
import os

SECRET_KEY = os.environ.get("SECRET_KEY", "only for this example")
ALLOWED_HOSTS = ["127.0.0.1", "localhost"]
ROOT_URLCONF = "shop.urls"
USE_TZ = True
INSTALLED_APPS = ["queen_broker.django", "orders"]
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": os.environ.get("PGDATABASE", "app"),
    },
}

QUEEN = {"NAME": "shop", "TRACK": True}
