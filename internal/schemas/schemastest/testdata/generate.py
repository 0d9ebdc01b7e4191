"""Writes fixtures.json with the serializers of confluent-kafka. Run it in this directory:

    pip install 'confluent-kafka[avro,protobuf,json]' grpcio-tools && python generate.py
"""
import base64
import datetime
import decimal
import json
import pathlib
import sys
import tempfile

import confluent_kafka
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.confluent import meta_pb2
from confluent_kafka.schema_registry.confluent.type import decimal_pb2
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import any_pb2, descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2
from google.type import date_pb2
from grpc_tools import protoc

registry = SchemaRegistryClient.new_client({"url": "mock://fixtures"})
records = {}
BY_TOPIC = {"subject.name.strategy.type": "TOPIC"}
IN_HEADER = {**BY_TOPIC, "schema.id.serializer": header_schema_id_serializer}


def write(name, topic, serializer, value):
    context = SerializationContext(topic, MessageField.VALUE, [])
    records[name] = {"data": base64.b64encode(serializer(value, context)).decode()}
    for _, header in context.headers:
        records[name]["header"] = base64.b64encode(header).decode()


def reference(name, subject, schema):
    registry.register_schema(subject, schema)
    return SchemaReference(name, subject, 1)


def avro():
    def record(name, **fields):
        return {"type": "record", "name": name, "fields": [{"name": k, "type": v} for k, v in fields.items()]}

    country = reference("geo.Country", "country", Schema(json.dumps({"type": "enum", "name": "geo.Country", "symbols": ["DE", "FR"]}), "AVRO"))
    address = reference("shop.Address", "address", Schema(json.dumps(record("shop.Address", city="string", country="geo.Country")), "AVRO", [country]))
    order = Schema(json.dumps(record(
        "shop.Order", id="long", note=["null", "string"], ship_to="shop.Address", bill_to=["null", "shop.Address"],
        total={"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2},
        placed={"type": "long", "logicalType": "timestamp-millis"}, weights={"type": "array", "items": "double"},
        labels={"type": "map", "values": "boolean"}, code=["int", "string"], digest="bytes",
    )), "AVRO", [address])
    value = {
        "id": 9007199254740993, "note": "<b>größe</b>\n\x1b[2J", "ship_to": {"city": "Köln", "country": "DE"}, "bill_to": None,
        "total": decimal.Decimal("-12.50"), "placed": datetime.datetime(2026, 1, 31, 12, tzinfo=datetime.timezone.utc),
        "weights": [0.1, 2.0], "labels": {"gift": True}, "code": "A7", "digest": b"\x00\xffa",
    }
    write("avro", "avro", AvroSerializer(registry, order, conf=BY_TOPIC), value)
    write("avro-header", "avro", AvroSerializer(registry, order, conf=IN_HEADER), value)
    write("avro-string", "avro-string", AvroSerializer(registry, '"string"', conf=BY_TOPIC), "customer-1")
    write("avro-bytes", "avro-bytes", AvroSerializer(registry, '"bytes"', conf=BY_TOPIC), b"\x01raw")


def protobuf():
    pool = descriptor_pool.Default()
    imports = descriptor_pb2.FileDescriptorSet()
    for module in descriptor_pb2, meta_pb2, decimal_pb2, any_pb2, timestamp_pb2, date_pb2:
        imports.file.add().ParseFromString(module.DESCRIPTOR.serialized_pb)
    with tempfile.TemporaryDirectory() as tmp:
        pathlib.Path(tmp, "in").write_bytes(imports.SerializeToString())
        if protoc.main(["protoc", "-I.", f"--descriptor_set_in={tmp}/in", f"-o{tmp}/out", "common.proto", "order.proto"]):
            sys.exit("protoc failed")
        for file in descriptor_pb2.FileDescriptorSet.FromString(pathlib.Path(tmp, "out").read_bytes()).file:
            pool.AddSerializedFile(file.SerializeToString())
    Order, Line = (message_factory.GetMessageClass(pool.FindMessageTypeByName(n)) for n in ("shop.Order", "shop.Refund.Line"))
    line = Line(sku="A-1", sizes=[38, 40])
    order = Order(order_id=7, state="PAID", ship_to={"city": "Köln"}, lines=[line], labels={"gift": "yes"}, placed={"seconds": 1769860800},
                  due={"year": 2026, "month": 2, "day": 1}, total={"value": b"\x04\xe2", "scale": 2})
    order.extra.Pack(order.ship_to)
    write("protobuf", "protobuf", ProtobufSerializer(Order, registry, BY_TOPIC), order)
    write("protobuf-nested", "protobuf", ProtobufSerializer(Line, registry, BY_TOPIC), line)
    write("protobuf-header", "protobuf", ProtobufSerializer(Line, registry, IN_HEADER), line)


def json_schema():
    money = reference("money.json", "money", Schema(json.dumps({"type": "number", "minimum": 0}), "JSON"))
    order = Schema(json.dumps({"title": "Order", "type": "object", "required": ["id"], "properties": {"total": {"$ref": "money.json"}}}), "JSON", [money])
    write("json", "json", JSONSerializer(order, registry, conf=BY_TOPIC), {"id": 1, "total": 2.5})


avro()
protobuf()
json_schema()
schemas = [registry.get_version(s, v) for s in registry.get_subjects() for v in registry.get_versions(s)]
with open("fixtures.json", "w") as out:
    json.dump({
        "writer": "confluent-kafka " + confluent_kafka.__version__,
        "schemas": [
            {"subject": s.subject, "version": s.version, "id": s.schema_id, "guid": s.guid, **s.schema.to_dict()}
            for s in sorted(schemas, key=lambda s: s.schema_id)
        ],
        "records": records,
    }, out, indent=1)
    out.write("\n")
