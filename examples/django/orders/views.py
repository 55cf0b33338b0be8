"""Placing and fulfilling an order, and following its jobs."""
from uuid import UUID, uuid4

from django.db import IntegrityError, transaction
from django.http import HttpRequest, HttpResponse, JsonResponse
from django.shortcuts import get_object_or_404
from django.utils.html import format_html
from django.views.decorators.http import require_POST

from queen_broker.django import app

from .models import JobRow, Order
from .tasks import fulfil, render_receipt


@require_POST
def place(request: HttpRequest) -> JsonResponse:
    order = uuid4()
    try:
        with transaction.atomic():  # the job exists only if the order does
            job = render_receipt.enqueue(order)
            Order.objects.create(id=order, reference=request.POST["reference"])
    except IntegrityError:
        return JsonResponse({"error": "the reference is taken"}, status=409)
    return JsonResponse({"id": order, "job": job.job_id}, status=201)


def show(request: HttpRequest, order: UUID) -> JsonResponse:
    row = get_object_or_404(Order, id=order)
    return JsonResponse({"receipt": row.receipt, "reserved": row.reserved, "paid": row.paid})


@require_POST
def start_fulfilment(request: HttpRequest, order: UUID) -> JsonResponse:
    job = fulfil.enqueue(get_object_or_404(Order, id=order).id)
    return JsonResponse({"job": job.job_id}, status=202)


def show_job(request: HttpRequest, job: str) -> HttpResponse:
    row = get_object_or_404(JobRow, id=job)
    progress = 100 if row.state == "completed" else 0
    if row.state in ("started", "waiting"):
        progress = app.job(row.queue, job).status().progress or 0
    return HttpResponse(format_html(
        '<meta http-equiv="refresh" content="1"><progress max="100" value="{}"></progress> {} {}',
        progress, row.state, row.error))


@require_POST
def report_shipment(request: HttpRequest, job: str) -> JsonResponse:
    return JsonResponse({"accepted": app.job(fulfil.queue, job).signal("shipped")})


@require_POST
def cancel_job(request: HttpRequest, job: str) -> JsonResponse:
    status = app.job(get_object_or_404(JobRow, id=job).queue, job).cancel()
    return JsonResponse({"state": status.state})
