"""Usage: identity.py FORMAT REGISTRY_URL JARS SEED COUNT [DIRECTORY WITH MORE SCHEMAS]

Registers files as a build does. Whatever the libraries print for a file must find its ID, and files
that the libraries encode or decode differently must have different IDs. A serializer that registers
may add one version, which it must then get at every start.
"""
import ast
import base64
import io
import json
import random
import re
import subprocess
import sys
import tempfile
import warnings
from pathlib import Path

import avro.errors
import avro.schema
import fastavro
import grpc_tools.protoc
import jsonschema
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, SchemaRegistryError
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.api import http_pb2
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

import generate

FORMAT, URL, JARS, SEED, COUNT, *MORE = sys.argv[1:]
registry = SchemaRegistryClient({"url": URL})
problems, behaviors, lookups = [], {}, []


def drawn(draw):
    rng = random.Random(SEED)
    return [draw(rng) for _ in range(int(COUNT))]


def files(pattern):
    return [path.read_text() for directory in MORE for path in sorted(Path(directory).rglob(pattern))]


class Registered:
    def __init__(self, subject, text, behavior, references=()):
        self.subject, self.text, self.references = subject, text, list(references)
        self.id = registry.register_schema(subject, Schema(text, FORMAT, self.references))
        first, its_behavior = behaviors.setdefault(self.id, (text, behavior))
        if its_behavior != behavior:
            problems.append(f"these differ, and share an ID:\n{first}\n{text}")

    def expect(self, what, find):
        registry.clear_caches()
        lookups.append(what)
        try:
            found = find()
        except SchemaRegistryError as e:
            found = e
        if found != self.id:
            problems.append(f"{self.subject}: {what[:900]} finds {found}, not {self.id}:\n{self.text[:900]}")

    def found_as(self, text):
        self.expect(text, lambda: registry.lookup_schema(self.subject, Schema(text, FORMAT, self.references)).schema_id)

    def found_by(self, new_serializer, value):
        def start(register):
            registry.clear_caches()
            serialize = new_serializer({"auto.register.schemas": register, "subject.name.strategy": lambda *_: self.subject})
            return int.from_bytes(serialize(value, SerializationContext("t", "value"))[1:5], "big")

        self.expect("the serializer", lambda: start(False))
        self.id = start(True)
        for register in False, True:
            self.expect("the restarted serializer", lambda: start(register))


def avro_defaults(text):
    """Returns the record that a reader makes of its defaults, or None."""
    schema = json.loads(text)
    if not isinstance(schema, dict) or not all("default" in f for f in schema.get("fields", [{}])) or "NaN" in text:
        return None
    data = io.BytesIO()
    try:
        fastavro.schemaless_writer(data, schema, {})
    except (TypeError, ValueError):  # it does not convert the defaults of bytes
        return None
    return fastavro.schemaless_reader(io.BytesIO(data.getvalue()), schema)


def in_java(texts):
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{JARS}:{JARS}/*", "Reprint"]
    return json.loads(subprocess.run(java, input=json.dumps(texts).encode(), capture_output=True, check=True).stdout)


def in_python(text):
    try:
        return str(avro.schema.parse(text))
    except (avro.errors.AvroException, TypeError):
        return ""


def check_avro():
    texts = drawn(generate.avro) + files("*.avsc")
    pythons = [in_python(text) for text in texts]
    for n, (text, java, python, reread) in enumerate(zip(texts, in_java(texts), pythons, in_java(pythons))):
        if java is None:
            continue
        printed, canonical = java
        defaults = avro_defaults(printed)
        file = Registered(f"avro{n}", text, (canonical, defaults))
        file.found_as(printed)
        if reread and reread[1] == canonical:  # Python can move a type without a namespace into one
            file.found_as(python)
        if defaults:
            file.found_by(lambda conf: AvroSerializer(registry, printed, conf=conf), defaults)


def check_json():
    documents = [1, 0, 0.00001, 0.25, 2000, "a", "a/", {"a": 1}, None]
    for n, text in enumerate(drawn(generate.json_schema)):
        schema = json.loads(text)
        file = Registered(f"json{n}", text, [jsonschema.Draft7Validator(schema).is_valid(d) for d in documents])
        file.found_as(json.dumps(schema, sort_keys=True, indent=2))
        file.found_by(lambda conf: JSONSerializer(json.dumps(schema), registry, conf=conf), 1)


def encoding(messages):
    return [None if m.options.map_entry else (m.name, encoding(m.nested_type), sorted(
        (f.number, f.name, f.json_name, f.type, f.type_name, f.label, f.default_value, f.HasField("oneof_index"),
         f.options.HasField("packed"), str(f.options.features)) for f in m.field)) for m in messages]


def protoc(directory, name):
    """Returns a file's descriptors, after those of its imports, and the one in its generated code."""
    include = Path(grpc_tools.__file__).parent / "_proto"
    assert grpc_tools.protoc.main(["protoc", f"-I{directory}", f"-I{include}", "--include_imports", f"-o{directory}/set", f"--python_out={directory}", name]) == 0
    code = (directory / name.replace(".proto", "_pb2.py")).read_text()
    generated = ast.literal_eval(re.search(r"AddSerializedFile\((b'.*')\)", code)[1])
    return descriptor_pb2.FileDescriptorSet.FromString((directory / "set").read_bytes()).file, generated


def check_proto_file(directory, name, done):
    if name in done:
        return
    descriptors, done[name] = protoc(directory, name)
    own = descriptors[-1]
    imports = [i for i in own.dependency if not i.startswith(("google/protobuf/", "google/type/"))]
    for imported in imports:
        check_proto_file(directory, imported, done)
    file = Registered(name, (directory / name).read_text(), (own.syntax, encoding(own.message_type)), [SchemaReference(i, i, 1) for i in imports])
    file.found_as(base64.b64encode(own.SerializeToString()).decode())
    file.found_as(base64.b64encode(done[name]).decode())
    file.found_as(registry.get_version(name, 1, fmt="serialized").schema.schema_str)
    pool = descriptor_pool.DescriptorPool()
    for d in descriptors:
        pool.AddSerializedFile(done.get(d.name) or d.SerializeToString())
    for descriptor in list(pool.FindFileByName(name).message_types_by_name.values())[:1]:
        message = message_factory.GetMessageClass(descriptor)
        if message().IsInitialized():
            file.found_by(lambda conf: ProtobufSerializer(message, registry, conf), message())


def check_protobuf():
    sources = {f"file{n}.proto": text for n, text in enumerate(drawn(generate.protobuf) + files("*.proto"))}
    sources["rules.proto"] = generate.RULES
    packages = Path(http_pb2.__file__).parents[2]
    googleapis = {str(path.relative_to(packages)): path.read_text() for path in sorted(packages.glob("google/**/*.proto"))}
    assert googleapis
    sources |= googleapis
    with tempfile.TemporaryDirectory() as directory:
        for name, text in sources.items():
            Path(directory, name).parent.mkdir(parents=True, exist_ok=True)
            Path(directory, name).write_text(text)
        done = {}
        for name in sources:
            check_proto_file(Path(directory), name, done)


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    {"AVRO": check_avro, "JSON": check_json, "PROTOBUF": check_protobuf}[FORMAT]()
    print(*problems[:20], f"{len(behaviors)} IDs, {len(lookups)} look-ups, {len(problems)} problems", sep="\n\n")
    sys.exit(bool(problems) or len(lookups) < int(COUNT))
