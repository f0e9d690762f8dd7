SECRET_KEY = "only for tests"
USE_TZ = True
INSTALLED_APPS = ["coterie.django", "shop"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.sqlite3"}}
COTERIE = {"application": "shop"}
TASKS = {"default": {"BACKEND": "coterie.django.tasks.CoterieBackend", "QUEUES": [], "OPTIONS": {"retries": 1, "backoff": 0}}}
