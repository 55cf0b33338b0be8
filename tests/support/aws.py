"""AWS clients that can reach only the loopback interface.

The import also replaces the AWS settings in the environment, for the programs that a test starts.
"""
import os
from typing import Any
from urllib.parse import urlsplit

import boto3
from botocore.config import Config

for inherited in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[inherited]
os.environ.update(
    AWS_EC2_METADATA_DISABLED="true",
    AWS_ACCESS_KEY_ID="dummy",
    AWS_SECRET_ACCESS_KEY="dummy",
    AWS_DEFAULT_REGION="eu-west-1",
    AWS_CONFIG_FILE=os.devnull,
    AWS_SHARED_CREDENTIALS_FILE=os.devnull,
    no_proxy="*",
)


def sqs_client(url: str, key: str = "dummy", secret: str = "dummy", **options: object) -> Any:
    """It never retries, and leaves the validation of parameters to the broker."""
    assert urlsplit(url).hostname == "127.0.0.1", url
    return boto3.client(
        "sqs", endpoint_url=url, aws_access_key_id=key, aws_secret_access_key=secret,
        config=Config(parameter_validation=False, retries={"max_attempts": 0}), **options)
