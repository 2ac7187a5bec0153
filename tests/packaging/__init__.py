"""Tests that build the two wheels and use them outside the checkout.

Start with `wheels.py`, which builds and unpacks a wheel. `install_test.py` installs NovaCron as a user does.
"""
