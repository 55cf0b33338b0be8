"""An agent that calls a tool or asks its user, until the model has an answer."""
from services import app, ask_model, mail

from queen_broker import current_job


@app.task(queue="workflows")
def search(query: str) -> str:
    return f"3 results for {query}"


@app.workflow(queue="workflows")
def agent(user: str, goal: str) -> str:
    job = current_job()
    history = [goal]
    for n in range(20):
        action, text = job.step(f"think {n}", lambda: ask_model(history), timeout="2m", retries=3)
        if action == "answer":
            return str(text)
        if action == "search":
            history.append(job.invoke(f"search {n}", search.call(query=text)))
        else:
            job.step(f"ask {n}", lambda: mail(user, text))
            history.append(job.receive(f"reply {n}", "reply").value)
    return "No answer"
