# SPDX-License-Identifier: Apache-2.0
"""Try the operations that the arguments name at $AWS_ENDPOINT_URL, and print "ok" or the error code for each."""
import io
import os
import sys

import boto3
import urllib3
from boto3.s3.transfer import TransferConfig
from botocore.config import Config
from botocore.exceptions import ClientError

s3 = boto3.client("s3", config=Config(signature_version="s3v4", retries={"total_max_attempts": 1}))
web = urllib3.PoolManager(ca_certs=os.environ["AWS_CA_BUNDLE"], retries=False)


def key(name):
    s3.put_object(Bucket="shop", Key=name, Body=name.encode())
    assert s3.get_object(Bucket="shop", Key=name)["Body"].read() == name.encode()


def metadata(name):
    s3.put_object(Bucket="shop", Key="described", Body=b"x", Metadata={name: "7"})
    got = s3.head_object(Bucket="shop", Key="described")["Metadata"]
    assert got == {name: "7"}, got


def multipart(mebibytes):
    data, copy = os.urandom(int(mebibytes) << 20), io.BytesIO()
    serial = TransferConfig(use_threads=False)  # SeaweedFS can fail parallel parts, and the client does not retry here.
    s3.upload_fileobj(io.BytesIO(data), "shop", "large", Config=serial)
    assert "-" in s3.head_object(Bucket="shop", Key="large")["ETag"], "the upload had no parts"
    s3.download_fileobj("shop", "large", copy)  # This asks for ranges.
    assert copy.getvalue() == data


def presigned(name):
    data, where = b"text\n" * 1000, {"Bucket": "shop", "Key": name}
    put = web.request("PUT", s3.generate_presigned_url("put_object", where), data,
                      headers={"Content-Type": "text/plain"})
    got = web.request("GET", s3.generate_presigned_url("get_object", where), headers={"Accept-Encoding": "gzip"})
    assert got.data == data, (put.data, got.data)
    return None if got.headers["ETag"] == put.headers["ETag"] else "OtherETag"


def get(name):
    s3.get_object(Bucket="shop", Key=name)


for operation in sys.argv[1:]:
    function, argument = operation.split(" ", 1)
    try:
        result = globals()[function](argument) or "ok"
    except ClientError as error:
        result = error.response["Error"]["Code"]
    print(f"{operation}: {result}")
