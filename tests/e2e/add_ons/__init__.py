"""The scenario `add-ons`: a new cluster converges although its add-ons arrive late and in any order."""
