"""Reads lines, and gives one JSON record `{"word":"…"}` for each word.

ASCII white space separates words. The optional `min_length` drops words with fewer characters.
"""

import itertools
import json
import re

import wit_world.exports
from componentize_py_types import Err
from wit_world.exports.each import Column, Description, Error, Format, Passed, Rejection, Shape

SCHEMA = {
    "$schema": "https://json-schema.org/draft/2020-12/schema",
    "type": "object",
    "properties": {
        "min_length": {"type": "integer", "minimum": 0, "default": 1, "description": "Drops words with fewer characters."}
    },
    "additionalProperties": False,
}
WORD = re.compile(r"[^ \t\n\f\r]+")
to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode

# Set by open. It is a global because componentize-py creates a new Each object for every call.
min_length = 1


class Each(wit_world.exports.Each):
    """The host calls this class. componentize-py finds it by the name of the interface."""

    def describe(self):
        return Description(
            name="words-python",
            version="0.1.0",
            summary="Splits lines into words (example in Python).",
            documentation=__doc__,
            config_schema=json.dumps(SCHEMA),
        )

    def open(self, setup):
        global min_length
        if setup.input.format != Format.LINES:
            raise Err(Error("this step reads lines; set `format: lines` in the source", None))
        min_length = json.loads(setup.config).get("min_length", 1)
        return Shape(Format.JSON, [])

    def apply(self, records):
        values, absent, origins, rejected = [], [], [], []
        nulls = set(records.absent)
        for index, (start, end) in enumerate(itertools.pairwise([0, *records.ends])):
            if index in nulls:
                absent.append(len(values))
                values.append(b"")
                origins.append(index)
                continue
            try:
                line = records.bytes[start:end].decode()
            except UnicodeDecodeError:
                rejected.append(Rejection(index, "the line is not UTF-8"))
                continue
            for word in WORD.findall(line):
                if len(word) >= min_length:
                    values.append(to_json({"word": word}).encode())
                    origins.append(index)
        ends = list(itertools.accumulate(map(len, values)))
        return Passed(Column(b"".join(values), ends, absent), origins, rejected)
