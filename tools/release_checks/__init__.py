"""The parts of tools/check-release."""
