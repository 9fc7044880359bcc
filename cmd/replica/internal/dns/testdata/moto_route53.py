# SPDX-License-Identifier: Apache-2.0
"""Serve moto's Route 53 on the given port of 127.0.0.1, with two corrections where moto 5.2.5 differs from AWS."""
import sys

from moto.moto_server.werkzeug_app import create_backend_app
from moto.route53 import models
from werkzeug.serving import run_simple

change_record_sets = models.Route53Backend.change_resource_record_sets


def change_one_by_one(backend, zone_id, changes):
    zone = backend.get_hosted_zone(zone_id)
    for change in changes:
        record = change["ResourceRecordSet"]
        key = record["Name"].rstrip(".") + ".", record["Type"]
        # With a record, moto deletes those of all other names and types that have the same set identifier.
        others = [r for r in zone.rrsets if (r.name, r.type) != key]
        # Moto refuses to create a record again that was deleted.
        if change["Action"] == "CREATE":
            change["Action"] = "UPSERT"
        change_record_sets(backend, zone_id, [change])
        zone.rrsets = others + [r for r in zone.rrsets if (r.name, r.type) == key]


models.Route53Backend.change_resource_record_sets = change_one_by_one
run_simple("127.0.0.1", int(sys.argv[1]), create_backend_app("route53"))
