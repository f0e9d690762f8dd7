"""The cases of python.py. Each function case_* is one, and fails by an exception."""
