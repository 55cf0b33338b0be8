"""The tasks of an application. Run them with: python -m queen_broker worker tasks:app"""
from queen_broker import App

app = App(name="shop")  # connects to QUEEN_URL, or else to the local broker


@app.task(queue="accounts")
def welcome(to: str) -> None:
    print("sent to", to)
