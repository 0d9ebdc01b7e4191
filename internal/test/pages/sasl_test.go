package pages_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/test/processtest"
	"github.com/iggykafka/gateway/internal/test/repository"
	"github.com/iggykafka/gateway/internal/test/tier"
)

func TestSASLRecipe(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	binary := string(processtest.Build(t))
	recipe := pagetest.Page(pagetest.Read(t, repository.Path("docs/tasks/secure.md")).Section(t, "SASL for tests"))
	for name, script := range map[string]string{
		"dev":   strings.Replace(strings.TrimSpace(recipe.Blocks()[0]), "kafka-gateway --dev", "exec kafka-gateway --dev --registry.listen=127.0.0.1:0", 1),
		"image": withoutContainer(t, recipe.Save(t, t.TempDir(), "compose.yaml")) + " --storage.dir=data --advertise=",
	} {
		t.Run(name, func(t *testing.T) {
			s := terminal{t, binary, t.TempDir(), porttest.Address(t), ""}
			script = `cd "$1"; PATH="$2:$PATH"; ` + script + ` --listen="$3" --admin.listen=127.0.0.1:0`
			processtest.Program("sh").Start(t, "-ec", script, "sh", s.dir, filepath.Dir(binary), s.addr).AwaitReady()
			const list = "echo %s > password; kafka-gateway topics list --user app --password-file password --mechanism %s"
			for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
				s.run(fmt.Sprintf(list, "secret", mechanism))
			}
			require.Error(t, s.shell(fmt.Sprintf(list, "wrong", "PLAIN")).Run())
		})
	}
}

// withoutContainer returns a script that does what the development image does for a Compose file.
func withoutContainer(t *testing.T, file string) string {
	var compose struct {
		Services map[string]struct {
			Environment map[string]string
			Command     [3]string
		}
	}
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(text, &compose))
	service, script := compose.Services["kafka"], "export KAFKA_GATEWAY_IMAGE_KAFKA_VARIABLES=true"
	for name, value := range service.Environment {
		script += " " + name + "=" + value
	}
	return script + "; " + strings.Replace(service.Command[2], "/etc/kafka/docker/run", "kafka-gateway serve", 1)
}
