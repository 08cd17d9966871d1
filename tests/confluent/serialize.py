"""Writes seeded orders with Confluent's serializers for Avro and for Protobuf.

Usage: serialize.py COUNT SCHEMAS PARQUET

Each line of the output has one order in both formats, in base64. The folder SCHEMAS gets the
answers for tests/debezium/registry.py. pyarrow writes the same orders into the file PARQUET.
"""

import base64
import datetime
import decimal
import json
import random
import sys
import tempfile
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.parquet
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.confluent import meta_pb2
from confluent_kafka.schema_registry.confluent.type import decimal_pb2
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    message_factory,
    timestamp_pb2,
    wrappers_pb2,
)
from google.type import date_pb2, timeofday_pb2
from grpc_tools import protoc

HERE = Path(__file__).parent
IMPORTS = (
    descriptor_pb2,
    meta_pb2,
    decimal_pb2,
    timestamp_pb2,
    wrappers_pb2,
    date_pb2,
    timeofday_pb2,
)
LINE = pa.struct({"product": pa.string(), "quantity": pa.int32(), "sizes": pa.list_(pa.int64())})
TYPES = {
    "id": pa.int64(),
    "note": pa.string(),
    "paid": pa.bool_(),
    "weight": pa.float64(),
    "share": pa.float32(),
    "raw": pa.binary(),
    "state": pa.string(),
    "price": pa.decimal128(12, 2),
    "day": pa.date32(),
    "opens": pa.time64("us"),
    "created": pa.timestamp("us", "UTC"),
    "lines": pa.list_(LINE),
    "counts": pa.map_(pa.string(), pa.int32()),
    "email": pa.string(),
    "account": pa.int64(),
}


def draw(dice: random.Random) -> dict[str, Any]:
    def number(bits: int) -> int:
        return dice.choice([0, dice.randrange(100), dice.randrange(-(1 << bits), 1 << bits)])

    def text() -> str:
        return dice.choice(["", 'Zoë\'s "lamp"\n😀', f"article no. {dice.randrange(1000)}"])

    def some() -> range:
        return range(dice.randrange(3))

    moment = datetime.datetime.fromtimestamp(0, datetime.UTC) + datetime.timedelta(
        microseconds=number(53)
    )
    email, account = dice.choice([(None, None), (text(), None), (None, number(63))])
    return {
        "id": number(63),
        "note": dice.choice([None, text()]),
        "paid": dice.random() < 0.5,
        "weight": number(40) / 7,
        "share": dice.choice([None, number(20) / 7]),
        "raw": dice.randbytes(dice.randrange(9)),
        "state": dice.choice(["OPEN", "SENT"]),
        "price": decimal.Decimal(number(39)).scaleb(-2),
        "day": moment.date(),
        "opens": moment.time(),
        "created": moment,
        "lines": [
            {"product": text(), "quantity": number(31), "sizes": [abs(number(31)) for _ in some()]}
            for _ in some()
        ],
        "counts": {f"k{key}": number(31) for key in some()},
        "email": email,
        "account": account,
    }


def compile_order() -> Any:
    known, pool = descriptor_pb2.FileDescriptorSet(), descriptor_pool.Default()
    for module in IMPORTS:
        module.DESCRIPTOR.CopyToProto(known.file.add())
    with tempfile.TemporaryDirectory() as folder:
        given, made = Path(folder, "given"), Path(folder, "made")
        given.write_bytes(known.SerializeToString())
        protoc.main(
            [
                "protoc",
                f"-I{HERE}",
                f"--descriptor_set_in={given}",
                f"-o{made}",
                "line.proto",
                "order.proto",
            ]
        )
        for file in descriptor_pb2.FileDescriptorSet.FromString(made.read_bytes()).file:
            pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Shop.Order"))


def with_messages(order: dict[str, Any]) -> dict[str, Any]:
    at = order["created"]
    return order | {
        "share": None if order["share"] is None else {"value": order["share"]},
        "price": {"value": int(order["price"].scaleb(2)).to_bytes(6, signed=True), "scale": 2},
        "day": {"year": at.year, "month": at.month, "day": at.day},
        "opens": {
            "hours": at.hour,
            "minutes": at.minute,
            "seconds": at.second,
            "nanos": at.microsecond * 1000,
        },
    }


def save(registry: Any, folder: Path) -> None:
    """Confluent's registry answers with text. The references stay as the client has sent them."""
    for subject in registry.get_subjects():
        found = registry.get_latest_version(subject)
        answer = found.schema.to_dict()
        if subject == "protobuf-value":
            answer["schema"] = (HERE / "order.proto").read_text()
        for name in str(found.schema_id), subject.replace("/", "%2F"):
            (folder / f"{name}.json").write_text(json.dumps(answer))


def main(count: str, schemas: str, parquet: str) -> None:
    dice, message = random.Random(1), compile_order()
    registry = SchemaRegistryClient.new_client({"url": "mock://"})
    avro = AvroSerializer(registry, (HERE / "order.avsc").read_text())
    protobuf = ProtobufSerializer(message, registry)
    orders = [draw(dice) for _ in range(int(count))]
    for order in orders:
        one = avro(order, SerializationContext("avro", MessageField.VALUE))
        other = protobuf(
            message(**with_messages(order)), SerializationContext("protobuf", MessageField.VALUE)
        )
        print(base64.b64encode(one).decode(), base64.b64encode(other).decode())
    save(registry, Path(schemas))
    pyarrow.parquet.write_table(pa.Table.from_pylist(orders, pa.schema(TYPES)), parquet)


main(*sys.argv[1:])
