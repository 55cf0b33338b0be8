"""Runs all the workflows. Importing a module declares its tasks."""
import agent  # noqa: F401
import approval  # noqa: F401
import cart  # noqa: F401
import checkout  # noqa: F401
import purchase  # noqa: F401
import saga  # noqa: F401
import subscription  # noqa: F401
from services import app

if __name__ == "__main__":
    app.work()
