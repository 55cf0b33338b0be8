-- The queue of a completion, if its running limit relies on credits.
ALTER TYPE queen.locked_completion ADD ATTRIBUTE credited uuid;
