"""Enqueues a job for each address: producer.py ADDRESS..."""
import sys

from tasks import welcome

for address in sys.argv[1:]:
    receipt = welcome.options(id=f"welcome:{address}").enqueue(to=address)
    print("duplicate" if receipt.duplicate else "queued", receipt.id)
