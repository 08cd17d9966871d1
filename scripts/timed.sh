#!/usr/bin/env bash
# Runs a command, and prints its wall time and CPU time. A server that outlives its test program is not counted.
#
#   timed.sh NAME COMMAND...
set -uo pipefail

TIMEFORMAT="$1 took %0lR, and %0lU + %0lS of CPU time (user + system)"
time "${@:2}"
