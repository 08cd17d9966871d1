#!/usr/bin/env python3
"""Opens a status page in Chromium, and prints as JSON what each of its sections looks like.

Usage: browser.py URL
"""

import fcntl
import json
import os
import signal
import subprocess
import sys
import tempfile
from typing import Any

FLAGS = [
    "--headless",
    "--remote-debugging-pipe",
    "--window-size=600,900",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--no-proxy-server",
    "--no-first-run",
    "--disable-gpu",
    "--disable-quic",
    "--disable-sync",
    "--disable-background-networking",
    "--disable-component-update",
]
LOOK = """document.readyState == 'complete' &&
[...document.querySelectorAll('section')].map(section => ({
    text: section.innerText,
    colour: getComputedStyle(section.querySelector('.state')).color,
    fits: section.scrollWidth <= innerWidth,
    charts: [...section.querySelectorAll('svg')].filter(chart => chart.clientHeight > 0).length,
}))"""


def pipe() -> list[int]:
    """Its ends lie above 3 and 4, which Chromium uses."""
    ends = os.pipe()
    moved = [fcntl.fcntl(end, fcntl.F_DUPFD_CLOEXEC, 10) for end in ends]
    for end in ends:
        os.close(end)
    return moved


def look(url: str, requests: int, answers: int) -> Any:
    def call(method: str, session: dict[str, str], **params: object) -> Any:
        os.write(
            requests,
            json.dumps({"id": 1, "method": method, "params": params, **session}).encode() + b"\0",
        )
        while True:
            text = b""
            while (byte := os.read(answers, 1)) not in (b"\0", b""):
                text += byte
            if "id" in (answer := json.loads(text)):
                return answer.get("result", {})

    session = call(
        "Target.attachToTarget", {}, flatten=True, **call("Target.createTarget", {}, url=url)
    )
    while True:
        result = call("Runtime.evaluate", session, expression=LOOK, returnByValue=True)
        if sections := result.get("result", {}).get("value"):
            return sections


def main() -> None:
    signal.alarm(120)
    (its_input, requests), (answers, its_output) = pipe(), pipe()
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
        flags = [
            *FLAGS,
            f"--user-data-dir={profile}",
            *(["--no-sandbox"] if os.geteuid() == 0 else []),
        ]
        command = [
            "bash",
            "-c",
            f'exec chromium "$@" 3<&{its_input} 4>&{its_output}',
            "bash",
            *flags,
        ]
        with subprocess.Popen(command, pass_fds=[its_input, its_output], stdout=sys.stderr):
            os.close(its_output)
            try:
                print(json.dumps(look(sys.argv[1], requests, answers)))
            finally:
                # The browser ends with its input.
                os.close(requests)


main()
