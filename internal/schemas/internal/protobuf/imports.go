package protobuf

import (
	"strings"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"

	// These register the files of google/protobuf and google/type.
	_ "github.com/bufbuild/protocompile"
	_ "google.golang.org/genproto/googleapis/type/calendarperiod"
	_ "google.golang.org/genproto/googleapis/type/color"
	_ "google.golang.org/genproto/googleapis/type/date"
	_ "google.golang.org/genproto/googleapis/type/datetime"
	_ "google.golang.org/genproto/googleapis/type/dayofweek"
	_ "google.golang.org/genproto/googleapis/type/decimal"
	_ "google.golang.org/genproto/googleapis/type/expr"
	_ "google.golang.org/genproto/googleapis/type/fraction"
	_ "google.golang.org/genproto/googleapis/type/interval"
	_ "google.golang.org/genproto/googleapis/type/latlng"
	_ "google.golang.org/genproto/googleapis/type/localized_text"
	_ "google.golang.org/genproto/googleapis/type/money"
	_ "google.golang.org/genproto/googleapis/type/month"
	_ "google.golang.org/genproto/googleapis/type/phone_number"
	_ "google.golang.org/genproto/googleapis/type/postaladdress"
	_ "google.golang.org/genproto/googleapis/type/quaternion"
	_ "google.golang.org/genproto/googleapis/type/timeofday"
)

// googleProto returns a file that registries have built in, so schemas import it without a
// reference. It returns nil for other names.
func googleProto(name string) *descriptorpb.FileDescriptorProto {
	if file, err := protoregistry.GlobalFiles.FindFileByPath(name); err == nil && strings.HasPrefix(name, "google/") {
		return protodesc.ToFileDescriptorProto(file)
	}
	return nil
}

// confluentProtos are built in as well. confluent/meta.proto is not needed: it has only options.
var confluentProtos = []syntax.Reference{
	{Name: "confluent/type/decimal.proto", Text: `syntax = "proto3"; package confluent.type; message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`},
	{Name: "confluent/types/decimal.proto", Text: `syntax = "proto3"; import public "confluent/type/decimal.proto";`},
	{Name: "confluent/type/variant.proto", Text: `syntax = "proto3"; package confluent.type; message Variant { bytes metadata = 1; bytes value = 2; }`},
}
