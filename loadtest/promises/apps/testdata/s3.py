# SPDX-License-Identifier: Apache-2.0
"""Usage: s3.py FUNCTION ARGUMENT. Sends signed requests to $URL with boto3, and prints what comes back."""
import os
import sys

import boto3
import urllib3
from boto3.s3.transfer import TransferConfig
from botocore.config import Config

s3 = boto3.client("s3", endpoint_url=os.environ["URL"], region_name="us-east-1", aws_access_key_id="alice",
                  aws_secret_access_key="wonderland",
                  config=Config(signature_version="s3v4", retries={"total_max_attempts": 1}))
run, out = os.environ["ID"], sys.stdout.buffer


def bucket(name):
    """Create a bucket, and write to it, because the first write waits for a volume."""
    if name not in [found["Name"] for found in s3.list_buckets()["Buckets"]]:
        s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key=run, Body=bytes(1 << 20))


def key(name):
    s3.put_object(Bucket="shop", Key=f"{run}/{name}", Body=b"text")
    out.write(s3.get_object(Bucket="shop", Key=f"{run}/{name}")["Body"].read())


def metadata(name):
    s3.put_object(Bucket="shop", Key=run, Body=b"text", Metadata={name: "7"})
    print(s3.head_object(Bucket="shop", Key=run)["Metadata"])


def large(name):
    where = {"Bucket": "shop", "Key": f"{run}/{name}"}
    # SeaweedFS can fail parallel parts, and the client does not retry here.
    parts = TransferConfig(multipart_threshold=5 << 20, multipart_chunksize=5 << 20, use_threads=False)
    s3.upload_file(os.environ["DATA"], Config=parts, **where)
    s3.download_fileobj(Fileobj=out, Config=parts, **where)
    answer = urllib3.request("GET", s3.generate_presigned_url("get_object", where), headers={"Range": "bytes=5-99"},
                             retries=False, timeout=60)
    assert answer.status == 206, answer.data
    out.write(answer.headers["ETag"].encode() + answer.data)


globals()[sys.argv[1]](sys.argv[2])
