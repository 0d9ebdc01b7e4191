// Package container has what the program and its commands know about the container images.
package container

import (
	"context"
	"io"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/internal/configs/config"
)

// The images set these variables. They are no configuration keys.
const (
	// VolumeVar names the image's directory for data. It is unset outside a container.
	VolumeVar = config.EnvPrefix + "IMAGE_VOLUME"
	// TranslateVar is "true" if a script of the development image asks for Kafka's variables to be read.
	TranslateVar = config.EnvPrefix + "IMAGE_KAFKA_VARIABLES"
)

// DefaultOrigin is the origin of a value that the development image has chosen without a variable.
const DefaultOrigin = "default of the image"

// KafkaImage is what a program needs to replace Kafka's image. It is an fx.Option only so that it can
// be passed to app.Main, which uses it before there is an fx graph.
type KafkaImage struct {
	fx.Option
	// Tool returns the tool of Kafka that has a name, or nil.
	Tool func(name string) Tool
	// Translate reads Kafka's variables. keys has the gateway's key for each broker config that has one.
	// The error has a line for each variable that must not be ignored.
	Translate func(environ []string, keys map[string]string) (Translation, error)
}

// FindKafkaImage returns the KafkaImage among a program's modules, or nil.
func FindKafkaImage(modules []fx.Option) *KafkaImage {
	for _, module := range modules {
		if image, ok := module.(*KafkaImage); ok {
			return image
		}
	}
	return nil
}

// Tool runs a command line, and returns its exit code.
type Tool func(ctx context.Context, args []string, in io.Reader, out, errs io.Writer) int

// Translation is the configuration that Kafka's variables ask for.
type Translation struct {
	Keys []config.Default
	// TopicDefaults are named as topic configs.
	TopicDefaults []config.Default
	// ClusterID is the ID for a new embedded store. Its value may be empty.
	ClusterID config.Default
	// Ignored names the variables that have no effect.
	Ignored []string
	// ReadyLines returns the lines that follow the ready line.
	ReadyLines func(nodeID int32) string
}
