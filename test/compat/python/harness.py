"""Commands to the test harness: a line on standard output, confirmed by a line on standard input."""

import sys
import time


def request(what: str) -> None:
    print(what, flush=True)
    if not sys.stdin.readline():
        raise SystemExit(f"the harness did not respond to {what}")


def ok(what: str) -> None:
    print("ok", what, flush=True)


def until(what: str, holds, seconds: float = 60) -> None:
    """Waits for a condition, and ignores errors, which a cluster without a leader causes."""
    deadline = time.monotonic() + seconds
    last = None
    while time.monotonic() < deadline:
        try:
            if holds():
                return
        except Exception as error:  # noqa: BLE001 - each client has its own error types
            last = error
        time.sleep(0.05)
    raise AssertionError(f"timed out waiting until {what}: {last!r}")
