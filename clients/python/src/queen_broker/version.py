"""The version of the library. tools/version writes it."""
__version__ = "0.3.0"
