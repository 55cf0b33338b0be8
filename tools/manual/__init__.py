"""Builds the manual as a static site; see README.md."""
