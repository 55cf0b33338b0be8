"""Only mypy reads these files."""
from typing import Generic, TypeVar

T = TypeVar("T")


class Read(Generic[T]):
    """`Read[int](a, b)` passes `a` and `b` to code that expects an int."""

    def __init__(self, *values: T) -> None:
        self.values = values
