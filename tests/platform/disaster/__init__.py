"""Scenarios that destroy a region, and therefore start their own hub and clusters."""
