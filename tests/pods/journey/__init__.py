"""The parts of `journey_scenario.py`, which grows the first region of the tutorial into production."""
