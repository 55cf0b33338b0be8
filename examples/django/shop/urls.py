"""The routes."""
from django.urls import path

from orders import views

urlpatterns = [
    path("orders", views.place),
    path("orders/<uuid:order>", views.show),
    path("orders/<uuid:order>/fulfil", views.start_fulfilment),
    path("jobs/<job>", views.show_job),
    path("jobs/<job>/shipped", views.report_shipment),
    path("jobs/<job>/cancel", views.cancel_job),
]
