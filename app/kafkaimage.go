package app

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/app/internal/container"
	"github.com/iggykafka/gateway/internal/configs/config"
)

// The development image can replace a Kafka container: it translates Kafka's environment variables, and offers some
// of Kafka's command-line tools. Package kafkaimage implements that as an optional module. This file finds the
// module among the program's, without importing the package.

// kafkaTool returns the Kafka tool whose name the program was started under, such as kafka-topics, or nil.
func (p program) kafkaTool() container.Tool {
	if image := container.FindKafkaImage(p.modules); image != nil {
		return image.Tool(p.name)
	}
	return nil
}

// translateKafkaVariables converts Kafka's environment variables to the gateway's settings. It returns nil unless a
// script of the development image has asked for that by setting container.TranslateVar.
func translateKafkaVariables(environ []string, modules []fx.Option) (*container.Translation, error) {
	if config.Getenv(environ, container.TranslateVar) != "true" {
		return nil, nil
	}
	image := container.FindKafkaImage(modules)
	if image == nil {
		return nil, errors.New("this program cannot read Kafka's variables; pass kafkaimage.Module to app.Main")
	}
	translation, err := image.Translate(environ, brokerConfigs(DefaultConfig(), func(string) bool { return false }).keys)
	return &translation, err
}

// exposeImageConsole makes the development image's console listen on all interfaces, if admin.listen is not set. It
// does so only if a Kafka listener already gives everyone full access, so the console reveals nothing more.
func (l *loaded) exposeImageConsole() {
	if _, set := l.origin["admin.listen"]; l.kafka != nil && !set && l.servesAnyone() {
		l.Admin.Listen = "0.0.0.0:9644"
		l.origin["admin.listen"] = container.DefaultOrigin
	}
}

// environmentWarnings returns what is ignored or unsuitable in the variables, the container and its volumes.
func (l loaded) environmentWarnings(environ []string) doctor.Report {
	return slices.Concat(apacheVariables(environ), l.ignoredKafkaVariables(environ), l.lowerCasedTopics(environ), l.containerMistakes(environ), l.kafkaData(environ))
}

func (l loaded) ignoredKafkaVariables(environ []string) doctor.Report {
	switch {
	case l.kafka == nil:
		return kafkaVariables(environ)
	case len(l.kafka.Ignored) == 0:
		return nil
	}
	return doctor.Report{{
		Check: "configuration", Status: doctor.Warn,
		Text: "these variables are ignored: " + strings.Join(l.kafka.Ignored, ", "), Remedy: "kafka-gateway config shows what the others have set",
	}}
}

// refuseKafkaData keeps the development image from starting empty on a volume that Kafka has filled.
func (l loaded) refuseKafkaData(environ []string) error {
	if l.kafka == nil {
		return nil
	}
	if found := l.kafkaData(environ); found != nil {
		return errors.New(found[0].Text + "; " + found[0].Remedy)
	}
	return nil
}

// writeKafkaSettings prints the results of Kafka's variables that are no configuration keys.
func (l loaded) writeKafkaSettings(w io.Writer) {
	if l.kafka == nil {
		return
	}
	fmt.Fprintln(w)
	for _, d := range l.kafka.TopicDefaults {
		fmt.Fprintf(w, "Default of topics: %s=%s (%s)\n", d.Key, d.Value, d.Origin)
	}
	if id := l.kafka.ClusterID; id.Value != "" {
		fmt.Fprintf(w, "Cluster ID of a new embedded store: %s (%s)\n", id.Value, id.Origin)
	}
	if len(l.kafka.Ignored) > 0 {
		fmt.Fprintln(w, "Ignored:", strings.Join(l.kafka.Ignored, ", "))
	}
}
