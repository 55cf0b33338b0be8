from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("orders", "0001_initial")]
    operations = [
        migrations.AddField("Order", "reserved", models.BooleanField(default=False)),
        migrations.AddField("Order", "paid", models.BooleanField(default=False)),
        migrations.CreateModel(
            name="JobRow",
            fields=[
                ("id", models.TextField(primary_key=True, serialize=False)),
                ("queue", models.TextField()),
                ("state", models.TextField(default="queued")),
                ("error", models.TextField(blank=True)),
            ],
        ),
    ]
