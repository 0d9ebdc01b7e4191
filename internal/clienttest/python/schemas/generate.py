"""Draws schemas as people write them. The choices are few, so many schemas differ in only one detail."""

AVRO_TYPES = {  # with their defaults
    '"double"': ["0.00", "0", "-0.0", "0.0001", "1e10", "1.50", '"1.5"', '"NaN"', "0.1234567890123456789012", "1e23"],
    '"float"': ["0.10", "3.4e38", '"-Infinity"'],
    '"long"': ["0", "-0", "9007199254740992", "9007199254740993"],
    '{"type": "string", "doc": "text"}': ['"é"', r'"\u00e9"', r'"a\/b"', '"// <a>"', '"😀"'],
    '{"type": "int", "name": "n", "size": 4, "aliases": ["m"]}': ["1"],
    '{"type": "long", "logicalType": "timestamp-millis", "connect.version": 1}': ["0"],
    '{"type": "long", "logicalType": "timestamp-micros", "connect.version": 1}': ["0"],
    '{"type": "bytes", "logicalType": "decimal", "precision": 9}': [r'"\u0000"'],
    '{"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}': [r'"\u0001"'],
    '{"type": "fixed", "name": "F#", "size": 4, "doc": "d", "logicalType": "decimal", "precision": 4}': ['"abcd"'],
    '{"type": "enum", "name": "other.E#", "namespace": "x", "symbols": ["A", "B"], "aliases": ["other.D#", "C#"]}': ['"A"', '"B"'],
    '{"type": "enum", "name": "E#", "symbols": ["B", "A"], "default": "A", "doc": "d", "fields": []}': ['"A"'],
    '{"type": "array", "name": "list", "items": "double", "default": []}': ["[]", "[1.0, 2.50]"],
    '{"type": "map", "values": {"type": "float"}, "namespace": "x"}': ["{}", '{"b": 1e0, "a": 2}'],
    '["null", "R"]': ["null"],
    '["null", {"type": "R", "doc": "next", "x": 1}]': ["null"],
    '["double", "null"]': ["1.10"],
    '{"type": "record", "name": "N#", "namespace": "", "fields": []}': ["{}"],
}
FIELD_ATTRIBUTES = ['"order": "ascending"', '"order": "descending"', '"order": "IGNORE"', '"aliases": []', '"aliases": ["z#", "y#", "z#"]',
                    '"doc": null', '"doc": ""', '"doc": "a\\nb"', '"x": {"b": 1.50, "a": [null]}', '"x": null', '"namespace": "x"']
RECORD_NAMES = ['"name": "R"', '"name": "R", "namespace": null', '"name": "shop.R"', '"name": "R", "namespace": "shop"']
RECORD_ATTRIBUTES = ['"aliases": []', '"aliases": ["Q"]', '"doc": "d"', '"doc": null', '"version": 1.10', '"size": 1', '/* why */ "x": 1']


def some(rng, choices, most):
    return rng.sample(choices, rng.randint(0, most))


def braces(rng, members):
    return "{" + ",\n ".join(rng.sample(members, len(members))) + "}"


def avro(rng):
    fields = []
    for n in range(rng.choice([1, 1, 3])):
        kind = rng.choice(list(AVRO_TYPES))
        default = [f'"default": {value}' for value in some(rng, AVRO_TYPES[kind], 1)]
        fields.append(braces(rng, ['"name": "f#"', f'"type": {kind}', *default, *some(rng, FIELD_ATTRIBUTES, 2)]).replace("#", str(n)))
    return braces(rng, ['"type": "record"', rng.choice(RECORD_NAMES), f'"fields": [{", ".join(fields)}]', *some(rng, RECORD_ATTRIBUTES, 1)])


def json_schema(rng):
    return braces(rng, ['"title": "T"', *some(rng, [
        '"minimum": 0.00', '"minimum": 1e-4', '"maximum": 1E3', '"maximum": 999999999999999999.99', '"multipleOf": 0.50', '"maxLength": 1',
        '"description": "é 😀"', r'"pattern": "^a\/"', '"enum": [null, 1.0, "a/"]', '"properties": {"b": true, "a": {"const": 2.50}}'], 3)])


RULES = '''syntax = "proto2"; package shop; import "google/protobuf/descriptor.proto";
message Rule { optional int32 least = 1; optional double most = 2; repeated string in = 3; map<string, int32> by = 4; optional Level level = 5; }
enum Level { LOW = 0; HIGH = 1; }
extend google.protobuf.FieldOptions {
  optional bool personal = 50001; optional Rule rule = 50002; repeated int32 tag = 50003; optional string hint = 50004 [retention = RETENTION_SOURCE];
}
extend google.protobuf.MessageOptions { optional Rule whole = 50001; }
extend google.protobuf.FileOptions { optional float weight = 50001; }
'''
FIELD_OPTIONS = ["(personal) = true", "(rule).most = 9, (.shop.rule).least = 0x10", "(tag) = 2, (shop.tag) = 1", "(hint) = 'h'", "deprecated = true",
                 '''(shop.rule) = {in: ["a", 'b' "c"], by {key: "z" value: 1} by <key: "a", value: 2>; level: HIGH}''', "json_name = 'x#'", "(rule) = {}"]
ANY_SYNTAX = ["? int32 a_# = #@;", "? sint32 a_# = #@;", "? M a_# = #@;", "repeated int64 a_# = #@;", "? google.protobuf.Timestamp a_# = #@;",
              "map<string, M> a_# = #@;", "oneof o# { string b# = 1#@; bytes a_# = #; }", "message N# { enum E { Z = 0; Y = 2; X = -1; reserved 5, 4; } }",
              "enum E# { option allow_alias = true; B# = 0; A# = 0; }", "reserved 1#3, 1#1 to 1#2;", "option (whole).in = '#';"]
DECLARATIONS = {
    'syntax = "proto3";': ["optional string a_# = #@;", "repeated int64 a_# = # [packed = false];", "reserved 'y#', 'x#';"],
    'syntax = "proto2";': ["required string a_# = # [default = 'é\\n'];", "? double a_# = # [default = 1e10];", "? float a_# = # [default = 0.123456789];",
                           "? float a_# = # [default = -inf];", "? bytes a_# = # [default = '\\xff\\0\"'];", "? Level a_# = # [default = HIGH];",
                           "? uint64 a_# = # [default = 0xFF];", "? group G# = # { ? int32 x = 1; }", "extensions #000 to #099; extend M { ? M e# = #000; }"],
    'edition = "2023";': ["int32 a_# = # [features.field_presence = IMPLICIT];", "M a_# = # [features.message_encoding = DELIMITED];"],
}
FILE_DECLARATIONS = ["service S { rpc Put(stream M) returns (M); rpc Get(M) returns (M) {} }", "option java_package = 'a' '.b';", "option (weight) = 0.1;",
                     "option optimize_for = SPEED;", "message Other {}", "// why\nenum Top { NONE = 0 [deprecated = true]; }"]


def protobuf(rng):
    syntax = rng.choice(list(DECLARATIONS))
    body = []
    for number in rng.sample("1234", rng.choice([1, 4])):
        options = "".join(f" [{option}]" for option in some(rng, FIELD_OPTIONS, 1))
        body.append(rng.choice(ANY_SYNTAX + DECLARATIONS[syntax]).replace("@", options).replace("#", number))
    parts = ['import "rules.proto";', 'import "google/protobuf/timestamp.proto";', "message M { %s }" % "\n".join(body), *some(rng, FILE_DECLARATIONS, 2)]
    return "\n".join([syntax, "package shop.orders;", *rng.sample(parts, len(parts))]).replace("?", "optional" if "proto2" in syntax else "")
