"""What Argo CD does, as pure functions. The generator, the diff and validation share them."""
