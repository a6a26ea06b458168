"""Runs other projects' own tests, unmodified."""
