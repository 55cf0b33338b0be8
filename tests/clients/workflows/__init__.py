"""The property test of workflows: however a job is interrupted, it does what its code says."""
