"""The clients and the random schemas of the schema registry's tests."""
