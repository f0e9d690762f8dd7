"""The shop's settings. Only the first four concern coterie."""

import os
from pathlib import Path

import django

INSTALLED_APPS = ["coterie.django", "shop"]
SESSION_ENGINE = "coterie.django.sessions"
CACHES = {
    "default": {
        "BACKEND": "coterie.django.cache.CoterieCache",
        "LOCATION": "shop/cache",
        "OPTIONS": {"max_value_size": 100_000},
    },
}
# The shop runs its own node: a development node with COTERIE_DEVELOPMENT=1. In production,
# name the file of its settings, with "start": {"config": "/etc/shop/coterie.toml"}.
# The timeout is below gunicorn's 30 s, so gunicorn does not kill its workers during an outage.
COTERIE = {"start": True, "application": "shop", "timeout": 10}

# Sessions are signed with this key, so it must be the same in all processes and deployments.
SECRET_KEY = os.environ["SHOP_SECRET_KEY"]
ALLOWED_HOSTS = ["localhost", "127.0.0.1"]
ROOT_URLCONF = "shop.urls"
TIME_ZONE = "UTC"
USE_TZ = True
MIDDLEWARE = [
    "django.middleware.security.SecurityMiddleware",
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.common.CommonMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.middleware.clickjacking.XFrameOptionsMiddleware",
]
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True}]
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"], "level": "INFO"},
}

# To run the shop on several machines, use a database server instead.
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.sqlite3",
        "NAME": Path(__file__).resolve().parents[1] / "shop.sqlite3",
    },
}

# The worker prints each mail instead of sending it.
DEFAULT_FROM_EMAIL = "shop@example.org"
SALES_REPORT_RECIPIENTS = ["sales@example.org"]
if django.VERSION >= (6, 1):
    MAILERS = {"default": {"BACKEND": "django.core.mail.backends.console.EmailBackend"}}
else:
    EMAIL_BACKEND = "django.core.mail.backends.console.EmailBackend"
