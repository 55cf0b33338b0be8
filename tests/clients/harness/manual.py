"""The code that the manual prints."""
import os
import re
from pathlib import Path

from .scenario import LANGUAGE

FENCE = "python" if LANGUAGE == "python" else "js"


def printed(page, text, *, fence=FENCE, queue=None):
    """The page's only block that has `text`. A module's variable replaces the name `queue`."""
    source = (Path(os.environ["QUEEN_CLIENTS_ROOT"]) / page).read_text()
    [code] = (each for each in re.findall(f"```{fence}\n(.*?)```", source, re.S) if text in each)
    return re.sub(f"""["']{queue}["']""", "queue", code) if queue else code
