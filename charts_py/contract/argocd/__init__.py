"""What Argo CD 3.6 does, as pure functions. The generator, the diff and validation share them.

`objects.py` reads the sync options and hooks of an object, `application.py` reads the identity and policies
of an Application, and `pruning.py` combines both to decide whether Argo CD deletes an object.
"""
