"""A view that enqueues and then queries."""
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

from . import exports  # noqa: F401


def view(request):
    from .tasks import query
    query.enqueue()
    query()
    return HttpResponse("ok")


urlpatterns = [path("", view)]
application = get_wsgi_application()
