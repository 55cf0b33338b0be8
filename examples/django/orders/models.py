"""Orders, and a status row for each job."""
import uuid

from django.db import models


class Order(models.Model):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    reference = models.TextField(unique=True)
    placed_at = models.DateTimeField(auto_now_add=True)
    receipt = models.TextField(blank=True)
    reserved = models.BooleanField(default=False)
    paid = models.BooleanField(default=False)


class JobRow(models.Model):
    id = models.TextField(primary_key=True)
    queue = models.TextField()
    state = models.TextField(default="queued")
    error = models.TextField(blank=True)
