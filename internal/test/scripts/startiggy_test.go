package scripts

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

// These tests run the commands that start Iggy 0.10. The checkout stands for the image's working directory.

// inImage returns a line of shell that runs an entry point with the repair script on its PATH.
func inImage(entrypoint []string) string {
	line := "PATH=$PWD/scripts:$PATH"
	for _, word := range entrypoint {
		line += " '" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return line
}

func imageCommand(t *testing.T) string {
	_, list, _ := strings.Cut(repository.Read(t, "deploy/Dockerfile.iggy"), "\nENTRYPOINT ")
	var entrypoint []string
	require.NoError(t, json.Unmarshal([]byte(list), &entrypoint))
	return inImage(entrypoint)
}

func composeCommand(t *testing.T) string {
	var compose struct {
		Services map[string]struct{ Entrypoint []string }
	}
	require.NoError(t, yaml.Unmarshal([]byte(repository.Read(t, "deploy/compose.yaml")), &compose))
	return strings.ReplaceAll(inImage(compose.Services["iggy"].Entrypoint), "$$", "$")
}

func TestEveryStartOfIggyRepairsItFirst(t *testing.T) {
	page := pagetest.Read(t, repository.Path("docs/tasks/run-on-iggy.md"))
	for name, line := range map[string]string{
		"image":      imageCommand(t),
		"Compose":    composeCommand(t),
		"own server": "export IGGY_PATH=local_data; " + page.Block(t, "exec iggy-server"),
	} {
		t.Run(name, func(t *testing.T) {
			c := withIggyData(t, "local_data", deleted010)
			c.writeAll("iggy-0.9", nil)
			c.fake("iggy-server", "note $(cat local_data/"+segment010(10, "log")+")")
			c.run(0, line)
			require.Equal(t, []string{"expired"}, c.calls())

			c.write("local_data/storage-format", "another")
			c.run(1, line)
			require.Empty(t, c.calls(), "the server must not start after a failed repair")
		})
	}
}

// Apache's Helm chart passes the ID of a cluster's node as arguments.
func TestImageOfIggyPassesItsArgumentsOn(t *testing.T) {
	c := withIggyData(t, "local_data", nil)
	c.fake("iggy-server", `note $# "$@"`)
	c.run(0, imageCommand(t)+" --replica-id 1")
	require.Equal(t, []string{"2 --replica-id 1"}, c.calls())
}

func TestComposePutsNoEmptyServerInPlaceOfIggy09(t *testing.T) {
	older := files{"streams/0/file": "records"}
	for name, test := range map[string]struct {
		older, newer files
		starts       bool
	}{
		"a new project":       {starts: true},
		"an updated checkout": {older: older},
		"after the upgrade":   {older: older, newer: sound010, starts: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := withIggyData(t, "local_data", test.newer)
			c.writeAll("iggy-0.9", test.older)
			c.fake("iggy-server", "note started")
			if test.starts {
				c.run(0, composeCommand(t))
				require.Equal(t, []string{"started"}, c.calls())
				return
			}
			require.Contains(t, c.run(1, composeCommand(t)), "deploy/compose-0.9.yaml")
			require.Empty(t, c.calls())
			require.Empty(t, c.readAll("local_data"), "the next start must refuse too")
		})
	}
}

func TestTokenOfIggyIsReplacedOnlyByANewOne(t *testing.T) {
	page := pagetest.Read(t, repository.Path("docs/tasks/run-on-iggy.md"))
	for text, want := range map[string][]string{
		"user create":       {"root user create", "kafka-gateway pat create"},
		"pat create second": {"old pat create"},
	} {
		c := newCheckout(t)
		c.write("iggy.token", "old\n")
		c.fake("docker", `while [ "$1" != iggy ]; do shift; done; shift; IGGY_ROOT_USERNAME=root IGGY_ROOT_PASSWORD=secret exec "$@"`)
		c.fake("iggy", `shift 3; note ${IGGY_TOKEN-$IGGY_USERNAME} $1 $2; [ "$1" != "${REFUSED-}" ] || exit 1; [ "$1" != pat ] || echo new`)
		recipe := page.Block(t, text)

		c.run(1, "export REFUSED=pat; set +e; "+recipe)
		require.Equal(t, "old\n", c.read("iggy.token"))
		c.calls()

		c.run(0, recipe)
		require.Equal(t, want, c.calls())
		require.Equal(t, "new\n", c.read("iggy.token"))
		require.Contains(t, c.run(0, "ls -l iggy.token"), "-rw-------")
	}
}
