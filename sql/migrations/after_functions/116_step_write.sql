-- Only the wrappers for brokers of schema 7 used this.
DROP TYPE queen.step_write;
