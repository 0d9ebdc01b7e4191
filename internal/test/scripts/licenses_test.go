package scripts

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/repository"
)

const licensesScript = "scripts/third-party-licenses.sh"

func TestLicensesOfLinkedCode(t *testing.T) {
	c := newCheckout(t, licensesScript)
	c.fake("go", `case $1 in
		env) echo go ;;
		list) printf 'm@v1|a module|a module/copied/%s\n' one two; exit ${FAILURE:-0} ;;
	esac`)
	c.write("go/LICENSE", "text of Go")
	c.write("a module/License.md", "text of the license")
	c.write("a module/NOTICE", "text of the notice")
	c.write("a module/notices.go", "text of a program")
	c.write("a module/copied/COPYING", "text of another project")
	c.write("a module/unused/LICENSE", "text of code that is not linked")
	printed := c.run(0, licensesScript)
	require.Equal(t, []string{"text of Go", "text of the license", "text of the notice", "text of another project"},
		regexp.MustCompile("text of .*").FindAllString(printed, -1))
	require.Contains(t, printed, "m@v1/copied/COPYING")

	c.run(1, "FAILURE=1 "+licensesScript)
	require.Contains(t, c.run(1, "rm 'a module/License.md'; "+licensesScript), "m@v1 has no license file")
	require.Contains(t, c.run(1, "rm go/LICENSE; "+licensesScript), "has no LICENSE")
}

func TestImagesHaveTheLicenses(t *testing.T) {
	for _, file := range []string{"deploy/Dockerfile", "deploy/Dockerfile.dev"} {
		require.Contains(t, repository.Read(t, file), licensesScript+" >/out/doc/THIRD-PARTY-LICENSES")
		require.Contains(t, repository.Read(t, file), "\nCOPY --from=build /out/doc /usr/share/doc/kafka-gateway\n")
	}
}
