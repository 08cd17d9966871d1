"""Tries one library of docs/reference/libraries.md in `open`, and logs the result."""

import importlib
import os
import sqlite3
import time
import urllib.request
import zoneinfo
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import Any
from urllib.parse import urlsplit

import amqp
import async_trials
import boto3
import dateutil.tz
import elasticsearch
import httpx
import paho.mqtt.client as mqtt
import pg8000.native
import pika
import pymongo
import pymysql
import redis
import requests
import sqlalchemy
import urllib3
import yaml

import weir

TEXT = "Grüße"
SUMMER = datetime(2024, 7, 1)
USES_TLS = "select ssl::text from pg_stat_ssl where pid = pg_backend_pid()"


def login(url: str) -> dict[str, Any]:
    parts = urlsplit(url)
    server = {"host": parts.hostname, "port": parts.port, "database": parts.path[1:]}
    return server | {"user": parts.username, "password": parts.password}


def post(client: Any, url: str) -> Any:
    response = client.post(url, json=TEXT)
    response.raise_for_status()
    return response.text


def with_boto3(url: str) -> Any:
    endpoint, bucket = url.rsplit("/", 1)
    session = boto3.Session("KEYOFTHETESTS", "SecretOfTheTests", region_name="us-east-1")
    stored = session.resource("s3", endpoint_url=endpoint).Object(bucket, "boto3")
    stored.put(Body=TEXT.encode())
    return stored.get()["Body"].read().decode()


def with_amqp(url: str) -> Any:
    with amqp.Connection(urlsplit(url).netloc, confirm_publish=True) as connection:
        channel = connection.channel()
        channel.queue_declare("words", durable=True, auto_delete=False)
        channel.basic_publish(amqp.Message(TEXT), routing_key="words")
        return channel.basic_get("words", no_ack=True).body


def with_elasticsearch(url: str) -> Any:
    operations = [{"index": {"_id": "1"}}, {"word": TEXT}]
    return elasticsearch.Elasticsearch(url).bulk(index="words", operations=operations)["errors"]


def mqtt_client(url: str) -> Any:
    client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, userdata=[])
    client.on_message = lambda _, received, message: received.append(message.payload)
    client.connect(login(url)["host"], login(url)["port"])
    return client


def with_paho(url: str) -> Any:
    client = mqtt_client(url)
    client.subscribe("words")
    sent = client.publish("words", TEXT, qos=1)
    while not (sent.is_published() and client.user_data_get()):
        assert client.loop() == mqtt.MQTT_ERR_SUCCESS
    return client.user_data_get()[0].decode()


def with_pymysql(url: str) -> Any:
    cursor = pymysql.connect(**login(url), ssl_disabled=True).cursor()
    cursor.execute("select %s", TEXT)
    return cursor.fetchone()[0]


def with_sqlalchemy(url: str) -> Any:
    engine = sqlalchemy.create_engine("postgresql+pg8000://", connect_args=login(url))
    return engine.connect().scalar(sqlalchemy.text(USES_TLS))


def with_empty_post(url: str) -> Any:
    return urllib.request.urlopen(urllib.request.Request(url, method="POST")).status


TRIALS: dict[str, Callable[[str], Any]] = {
    "amqp": with_amqp,
    "boto3": with_boto3,
    "elasticsearch": with_elasticsearch,
    "httpx": lambda url: post(httpx, url),
    "paho-mqtt": with_paho,
    "paho-mqtt in a thread": lambda url: mqtt_client(url).loop_start(),
    "pg8000": lambda url: pg8000.native.Connection(**login(url)).run(USES_TLS)[0][0],
    "pika": lambda url: pika.BlockingConnection(pika.URLParameters(url)),
    "psycopg": lambda _: importlib.import_module("psycopg"),
    "pydantic": lambda _: importlib.import_module("pydantic").BaseModel,
    "pymongo": lambda url: pymongo.MongoClient(url).server_info(),
    "PyMySQL": with_pymysql,
    "python-dateutil": lambda _: SUMMER.replace(tzinfo=dateutil.tz.gettz("Europe/Berlin")).tzname(),
    "PyYAML": lambda _: yaml.safe_load(yaml.safe_dump(TEXT)),
    "redis": lambda url: redis.from_url(url, decode_responses=True).echo(TEXT),
    "requests": lambda url: post(requests, url),
    "requests with NaN": lambda url: requests.post(url, json=float("nan")),
    "SQLAlchemy": with_sqlalchemy,
    "sqlite3": lambda _: sqlite3.connect(":memory:").execute("select ?", [TEXT]).fetchone()[0],
    "tzdata": lambda _: zoneinfo.ZoneInfo("Europe/Berlin").tzname(SUMMER),
    "urllib without a body": with_empty_post,
    "urllib3": lambda url: urllib3.request("POST", url, body=TEXT).data.decode(),
    **async_trials.TRIALS,
}


@dataclass
class Config:
    library: str
    url: str


@weir.export
class Libraries(weir.Keyed):
    """Stores records in the SQLite database at `url`, or publishes them to NATS."""

    name = "libraries-python"

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.url = config.url
        self.stream = async_trials.Stream(config.url) if config.library == "nats-py" else None
        weir.warn(f"result: {TRIALS[config.library](config.url)}")
        return weir.Profile("libraries")

    def put(self, batch: weir.Batch) -> None:
        if self.stream:
            self.stream.put(batch)
        else:
            self.store(batch)

    def store(self, batch: weir.Batch) -> None:
        with sqlite3.connect(self.url) as database:
            # A small cache makes an open transaction change the file.
            database.execute("pragma cache_size = 1")
            database.execute("create table if not exists records (id primary key, line)")
            for record in batch:
                database.execute("replace into records values (?, ?)", (record.id, record.value))
            if pause := os.environ.get("PAUSE"):
                database.execute("update records set line = zeroblob(10000)")
                weir.warn("inside a transaction")
                time.sleep(int(pause))
        database.close()
