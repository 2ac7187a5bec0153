"""Run a restore command one request at a time, so that a test decides what happens in between."""

import threading

from charts_py.contract.program.user_error import UserError
from charts_py.restore.decisions.errors import KubectlError
from tests.restore.terminal import Terminal


class Killed(BaseException):
    pass


class Command(Terminal):
    """A command in a thread. It stops just before each of its changes and waits, until `step` is called.

    After its first change, it also stops before each listing of the volumes, so that its reads can disagree.
    With `loses_response`, its next change takes effect but is reported as failed.
    """

    def __init__(self, invariants, title, action, parts):
        super().__init__(invariants.world)
        self.title = title
        self.parts = parts
        self.is_done = self.loses_response = False
        self.result = self.error = self.next_request = None
        self._invariants = invariants
        self._is_killed = self._has_written = False
        self._crash = None
        self._resume, self._stopped = threading.Semaphore(0), threading.Semaphore(0)
        threading.Thread(target=self._main, args=(action,), daemon=True).start()
        self._wait()

    def _main(self, action):
        try:
            self.result = action(self)
        except (Killed, UserError) as error:
            self.error = error
        except Exception as error:
            self._crash = error
        self.is_done = True
        self._stopped.release()

    def _pause(self):
        self._stopped.release()
        self._resume.acquire()
        if self._is_killed:
            raise Killed

    def _wait(self):
        self._stopped.acquire()
        if self._crash:
            raise self._crash

    def step(self):
        if not self.is_done:
            self._resume.release()
            self._wait()

    def kill(self):
        self._is_killed = True
        self.step()

    def sleep(self, seconds):
        super().sleep(seconds)
        self._pause()

    def items(self, resources, *arguments, **options):
        if resources == "persistentvolumes" and self._has_written:
            self._pause()
        return super().items(resources, *arguments, **options)

    def before_write(self, verb, manifest):
        self.next_request = (verb, manifest["kind"])
        self._pause()

    def after_write(self, verb, manifest):
        self._invariants.check_request(self, verb, manifest)
        self._has_written = True
        if self.loses_response:
            self.loses_response = False
            raise KubectlError("the connection was reset")
