"""Enqueues 60 slow jobs for cust-1 at once, and quick ones for three other customers meanwhile."""
import time

from exports import export

jobs = {"cust-1": export.enqueue_many([{"customer": "cust-1", "seconds": 2}] * 60)}
for customer in ["cust-2", "cust-3", "cust-4"] * 40:
    time.sleep(0.04)
    jobs.setdefault(customer, []).append(export.enqueue(customer, 0.02))

for customer, handles in jobs.items():
    print(f"{customer} waited up to {max(handle.result() for handle in handles):.1f} s")
