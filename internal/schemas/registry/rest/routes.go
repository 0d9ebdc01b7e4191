package rest

import (
	"runtime/debug"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/program/release"
)

// route is one method of one path.
type route struct {
	method, path string
	needs        kmsg.ACLOperation
	handle       func(*request) (response, error)
}

const (
	toRead      = kmsg.ACLOperationRead
	toWrite     = kmsg.ACLOperationWrite
	toDelete    = kmsg.ACLOperationDelete
	toConfigure = kmsg.ACLOperationAlterConfigs
)

var routes = []route{
	{"GET", "/{$}", toRead, constant(struct{}{})},
	{"GET", "/contexts", toRead, constant([]string{"."})},
	{"GET", "/v1/metadata/id", toRead, (*request).cluster},
	{"GET", "/v1/metadata/version", toRead, version},

	{"GET", "/schemas", toRead, current((*request).listSchemas)},
	{"GET", "/schemas/types", toRead, constant([]string{"AVRO", "JSON", "PROTOBUF"})},
	{"GET", "/schemas/guids/{guid}", toRead, (*request).schema},
	{"GET", "/schemas/ids/{id}", toRead, (*request).schema},
	{"GET", "/schemas/ids/{id}/schema", toRead, (*request).schemaText},
	{"GET", "/schemas/ids/{id}/subjects", toRead, current((*request).subjectsOfID)},
	{"GET", "/schemas/ids/{id}/versions", toRead, current((*request).versionsOfID)},

	{"GET", "/subjects", toRead, current((*request).listSubjects)},
	{"POST", "/subjects/{subject}", toRead, (*request).lookup},
	{"DELETE", "/subjects/{subject}", toDelete, (*request).deleteSubject},
	{"GET", "/subjects/{subject}/versions", toRead, current((*request).listVersions)},
	{"POST", "/subjects/{subject}/versions", toWrite, (*request).register},
	{"GET", "/subjects/{subject}/versions/{version}", toRead, current((*request).subjectVersion)},
	{"DELETE", "/subjects/{subject}/versions/{version}", toDelete, (*request).deleteVersion},
	{"GET", "/subjects/{subject}/versions/{version}/schema", toRead, current((*request).versionText)},
	{"GET", "/subjects/{subject}/versions/{version}/referencedby", toRead, current((*request).referrers)},

	{"POST", "/compatibility/subjects/{subject}/versions", toRead, (*request).check},
	{"POST", "/compatibility/subjects/{subject}/versions/{version}", toRead, (*request).check},

	{"GET", "/config", toRead, current((*request).config)},
	{"PUT", "/config", toConfigure, (*request).setConfig},
	{"DELETE", "/config", toConfigure, (*request).deleteConfig},
	{"GET", "/config/{subject}", toRead, current((*request).config)},
	{"PUT", "/config/{subject}", toConfigure, (*request).setConfig},
	{"DELETE", "/config/{subject}", toConfigure, (*request).deleteConfig},

	{"GET", "/mode", toRead, current((*request).mode)},
	{"PUT", "/mode", toConfigure, (*request).setMode},
	{"DELETE", "/mode", toConfigure, (*request).deleteMode},
	{"GET", "/mode/{subject}", toRead, current((*request).mode)},
	{"PUT", "/mode/{subject}", toConfigure, (*request).setMode},
	{"DELETE", "/mode/{subject}", toConfigure, (*request).deleteMode},

	// Confluent's API lacks these.
	{"POST", "/schemas/skip-ids", toConfigure, (*request).skipIDs},
	{"POST", "/subjects/{subject}/import", toWrite, (*request).importVersion},
}

func version(*request) (response, error) {
	info, _ := debug.ReadBuildInfo()
	return map[string]string{"version": release.Version(info)}, nil
}

func constant(body response) func(*request) (response, error) {
	return func(*request) (response, error) { return body, nil }
}
