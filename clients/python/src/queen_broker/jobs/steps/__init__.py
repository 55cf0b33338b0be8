"""Saves and replays the steps of a tracked job. docs/reference/workflows.md has the rules.

After a retry or a wait, a handler runs again from the top. Its finished steps return their saved
outcomes in the original order, so it takes the same path as before. That is a *replay*.

The files share these terms:

- An *attempt* is one call of the handler.
- An *operation* is one call that the handler can await, such as a step or a wait. The handler
  *reaches* an operation when it makes that call.
- An *entry* is the outcome of a finished operation, as the broker lists it.
- A *fan-out* creates child jobs, and its *join* is the wait for those children.
- A job *suspends* when it leaves its worker until a wait ends.
- An attempt *halts* when its end is decided, whatever the handler does afterwards.

Read `states` first, and then `steps`, `replay` and `journal`.
"""
