from dataclasses import dataclass
from typing import Annotated, Any

import boto3

import weir


@dataclass
class Config:
    endpoint: Annotated[str, "The store's URL."]
    bucket: str
    access_key: str
    secret_key: str
    folder: str = "orders"
    region: str = "us-east-1"


def connect(config: Config) -> Any:
    return boto3.client(
        "s3",
        endpoint_url=config.endpoint,
        region_name=config.region,
        aws_access_key_id=config.access_key,
        aws_secret_access_key=config.secret_key,
    )


@weir.export
class Objects(weir.Deferred):
    """Stores each part as an object. Its key is its name, so a repeat overwrites it."""

    name = "boto3-python"
    needs = [weir.Need.tcp("It connects to `endpoint`.")]

    def open(self, config: Config, setup: weir.Setup) -> weir.Profile:
        self.bucket, self.folder = config.bucket, config.folder
        self.client = connect(config)
        self.client.head_bucket(Bucket=self.bucket)
        target = f"{config.endpoint}/{self.bucket}/{self.folder}"
        return weir.Profile(target, max_batch_records=1000)

    def send(self, key: str, part: weir.Part) -> None:
        lines = [value for value in part.values if value is not None and b"\n" not in value]
        if len(lines) < len(part):
            raise weir.BadData("a record is null, or has a line feed")
        body = b"\n".join(lines) + b"\n"
        self.client.put_object(Bucket=self.bucket, Key=f"{self.folder}/{key}.jsonl", Body=body)


# The build keeps the service's description, so that each instance starts faster.
connect(Config("http://127.0.0.1", "none", "none", "none"))
