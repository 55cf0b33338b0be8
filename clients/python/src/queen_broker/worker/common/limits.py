"""The limits on the jobs that a worker holds before they start. TypeScript has the same values."""

MAX_POP = 1000
"""The most jobs that one pop asks for, unless a single batch has more."""
MAX_PREFETCH = 2000
"""The most jobs that wait for a slot, however short they are. A guess: two full pops.
Pops also pause while more acks than this are unconfirmed."""
MAX_WAIT = 1
"""The seconds after which a job that has not started is released for other workers. A guess."""
