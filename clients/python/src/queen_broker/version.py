"""tools/version writes the number in this file."""
__version__ = "0.9.0"
"""The version of the library."""
