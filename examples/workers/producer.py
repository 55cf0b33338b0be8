"""Pushes one job for each address: producer.py ADDRESS..."""
import sys

from broker import call

items = [
    {"queue": "mail", "payload": {"to": address}, "transactionId": f"welcome:{address}"}
    for address in sys.argv[1:]
]
for result in call("push", {"items": items}):
    if result["status"] in ("error", "failed"):
        sys.exit(f"{result['transaction_id']}: {result.get('error')}")
    print(result["status"], result["transaction_id"])
