#!/usr/bin/env python3
"""Opens a status page in Chromium, and prints as JSON what it looks like."""

import argparse
import base64
import fcntl
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

FLAGS = [
    "--headless",
    "--remote-debugging-pipe",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--no-proxy-server",
    "--no-first-run",
    "--disable-gpu",
    "--disable-quic",
    "--disable-sync",
    "--disable-background-networking",
    "--disable-component-update",
]
# The parts of a page that have a state are the rows of the table, and a pipeline's first section.
LOOK = """({
    text: document.body.innerText,
    fits: document.documentElement.scrollWidth <= document.documentElement.clientWidth,
    search: document.getElementById('search')?.value,
    selected: getSelection().toString(),
    charts: [...document.querySelectorAll('svg')].filter(chart => chart.clientHeight > 0).length,
    parts: [...document.querySelectorAll('tbody:has(.state), section:has(.state)')].map(part => ({
        text: part.innerText,
        colour: getComputedStyle(part.querySelector('.state')).color,
    })),
})"""


def pipe() -> list[int]:
    """Its ends lie above 3 and 4, which Chromium uses."""
    ends = os.pipe()
    moved = [fcntl.fcntl(end, fcntl.F_DUPFD_CLOEXEC, 10) for end in ends]
    for end in ends:
        os.close(end)
    return moved


def look(options: argparse.Namespace, requests: int, answers: int) -> Any:
    def call(method: str, session: dict[str, str], **params: object) -> Any:
        os.write(
            requests,
            json.dumps({"id": 1, "method": method, "params": params, **session}).encode() + b"\0",
        )
        while True:
            text = bytearray()
            while (byte := os.read(answers, 1)) not in (b"\0", b""):
                text += byte
            if "id" in (answer := json.loads(text)):
                return answer.get("result", {})

    def evaluate(expression: str) -> Any:
        result = call("Runtime.evaluate", session, expression=expression, returnByValue=True)
        return result.get("result", {}).get("value")

    def wait_for(condition: str) -> None:
        while not evaluate(condition):
            time.sleep(0.1)

    target = call("Target.createTarget", {}, url=options.url)
    session = call("Target.attachToTarget", {}, flatten=True, **target)
    screen = {"width": options.width, "height": options.height, "deviceScaleFactor": 1}
    call("Emulation.setDeviceMetricsOverride", session, mobile=False, **screen)
    wait_for("document.readyState == 'complete' && !!document.getElementById('content')")
    if options.select:
        evaluate("getSelection().selectAllChildren(document.getElementById('content'))")
    print("loaded", flush=True)
    if options.search:
        evaluate("document.getElementById('search').focus()")
        call("Input.insertText", session, text=options.search)
    wait_for(f"document.body.innerText.includes({json.dumps(options.wait_for)})")
    if options.screenshot:
        picture = call("Page.captureScreenshot", session)
        options.screenshot.write_bytes(base64.b64decode(picture["data"]))
    return evaluate(LOOK)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, epilog="The line `loaded` comes before the JSON."
    )
    parser.add_argument("url")
    parser.add_argument("--width", type=int, default=1280, help="of the window, in pixels")
    parser.add_argument("--height", type=int, default=900, help="of the window, in pixels")
    parser.add_argument("--search", help="type this text into the search field")
    parser.add_argument("--select", action="store_true", help="select the page's content")
    parser.add_argument("--wait-for", default="", help="wait until the page shows this text")
    parser.add_argument("--screenshot", type=Path, help="save the window as a PNG file")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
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
                print(json.dumps(look(options, requests, answers)))
            finally:
                # The browser ends with its input.
                os.close(requests)


main()
