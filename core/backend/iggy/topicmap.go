package iggy

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/apache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
)

// defaultStream is the default of iggy.stream.
const defaultStream = "kafka"

// names returns the mapping of topic names that iggy.stream, iggy.topic_map and iggy.topic_map_file define together.
// Each line of the error begins with its configuration key. Even with an error, the result has the valid entries.
func (c Config) names() (catalog.Names, error) {
	file, fileErr := c.topicMapFile()
	names, err := catalog.ParseNames(cmp.Or(file.DefaultStream, c.Stream), c.InternalStream, c.TopicMap)
	fileErr = errors.Join(fileErr, file.AddTo(&names))
	return names, errors.Join(prefixLines("iggy.topic_map", err), prefixLines("iggy.topic_map_file", fileErr))
}

// topicMapFile reads iggy.topic_map_file, and checks its default stream against the other settings.
func (c Config) topicMapFile() (apache.TopicMap, error) {
	if c.TopicMapFile == "" {
		return apache.TopicMap{}, nil
	}
	file, err := apache.ReadTopicMap(c.TopicMapFile)
	switch {
	case err != nil:
	case file.DefaultStream == c.InternalStream:
		err = fmt.Errorf("default_stream %q is iggy.internal_stream, which is the gateway's own", file.DefaultStream)
	case c.Stream != defaultStream && c.Stream != file.DefaultStream:
		err = fmt.Errorf("default_stream is %q, but iggy.stream is %q; remove iggy.stream", file.DefaultStream, c.Stream)
	default:
		return file, nil
	}
	return apache.TopicMap{}, err
}

// prefixLines puts a key before each line of an error.
func prefixLines(key string, err error) error {
	if err == nil {
		return nil
	}
	return errors.New(key + ": " + strings.ReplaceAll(err.Error(), "\n", "\n"+key+": "))
}
