"""Reports the events that Sentry would send."""
import sentry_sdk
from report import SETTINGS, emit
from sentry_sdk.transport import Transport

from queen_broker import App


class Events(Transport):
    def capture_envelope(self, envelope):
        if event := envelope.get_event():
            emit("sentry", task=event["tags"]["queen.task"], user=event.get("user"),
                 error=event["exception"]["values"][-1]["type"], text=str(event))


sentry_sdk.init("http://key@127.0.0.1/1", transport=Events, auto_enabling_integrations=False,
                include_local_variables=False)
app = App()


@app.task(queue=SETTINGS["queue"])
def for_user(user, password=None):
    if user:
        sentry_sdk.set_user({"id": user})
    raise KeyError


@app.task(queue=SETTINGS["queue"])
async def for_user_async(user):
    for_user(user)
