from django.db import migrations, models


class Migration(migrations.Migration):
    initial = True

    operations = [
        migrations.CreateModel(
            name="Order",
            fields=[
                ("id", models.UUIDField(primary_key=True, serialize=False)),
                ("created", models.DateTimeField(auto_now_add=True, db_index=True)),
                ("email", models.EmailField(max_length=254)),
                ("cart", models.JSONField()),
                ("total", models.DecimalField(decimal_places=2, max_digits=8)),
                ("receipt_sent", models.BooleanField(default=False)),
            ],
        ),
    ]
