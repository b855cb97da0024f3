"""A SeaweedFS server on loopback, as an S3 that we did not write."""

from __future__ import annotations

import json
import os
import subprocess
import time
from contextlib import contextmanager
from typing import NamedTuple
from unittest import mock

from cli.local.ports import free_ports
from tests.conformance.judges import program

START_S = 90


class S3(NamedTuple):
    endpoint: str
    bucket: str = "lockstep"
    region: str = "us-east-1"
    access_key: str = "test-access"
    secret_key: str = "test-secret"

    @property
    def environment(self):
        """Variables that keep every AWS client on this server."""
        return {
            "AWS_ACCESS_KEY_ID": self.access_key,
            "AWS_SECRET_ACCESS_KEY": self.secret_key,
            "AWS_DEFAULT_REGION": self.region,
            "AWS_ENDPOINT_URL": self.endpoint,
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
            "no_proxy": "127.0.0.1",
        }

    def client(self):
        import boto3
        from botocore.config import Config

        return boto3.Session(self.access_key, self.secret_key, region_name=self.region).client(
            "s3", endpoint_url=self.endpoint, config=Config(retries={"total_max_attempts": 1})
        )


@contextmanager
def seaweed(directory):
    """Serve an empty bucket from `directory`, with `S3.environment` set in this process."""
    roles = [f"{r}.port{g}" for r in ("s3", "master", "volume", "filer") for g in ("", ".grpc")]
    ports = dict(zip(roles, free_ports(len(roles)), strict=True))
    s3 = S3(f"http://127.0.0.1:{ports['s3.port']}")
    user = {
        "name": "test",
        "credentials": [{"accessKey": s3.access_key, "secretKey": s3.secret_key}],
        "actions": ["Admin", "Read", "Write", "List"],
    }
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "s3.json").write_text(json.dumps({"identities": [user]}))
    command = [
        *(program("weed"), "-logtostderr", "server", f"-dir={directory}"),
        *("-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none"),
        *("-s3", "-s3.config=s3.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock"),
        *("-filer.localSocket=filer.sock", "-master.volumeSizeLimitMB=64", "-volume.max=64"),
        *(f"-{role}={port}" for role, port in ports.items()),
    ]
    log = directory / "weed.log"
    with (
        log.open("w") as output,
        subprocess.Popen(command, cwd=directory, env={}, stdout=output, stderr=output) as server,
        mock.patch.dict(os.environ, s3.environment),
    ):
        try:
            _wait_until_writable(s3, server, log)
            yield s3
        finally:
            server.kill()


def _wait_until_writable(s3, server, log):
    from botocore.exceptions import BotoCoreError, ClientError

    client, deadline = s3.client(), time.monotonic() + START_S
    while server.poll() is None and time.monotonic() < deadline:
        try:
            if not client.list_buckets()["Buckets"]:
                client.create_bucket(Bucket=s3.bucket)
            client.put_object(Bucket=s3.bucket, Key="probe", Body=bytes(4096))
            client.delete_object(Bucket=s3.bucket, Key="probe")
        except BotoCoreError, ClientError:
            time.sleep(0.2)
        else:
            return
    raise AssertionError(f"SeaweedFS did not start:\n{log.read_text()[-3000:]}")
