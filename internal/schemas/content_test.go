package schemas

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

func TestContentHasOneLayout(t *testing.T) {
	require.Equal(t, "{\n  \"name\": \"é/\",\n  \"type\": {},\n  \"a\": [\n    2,\n    1.50\n  ]\n}\n",
		ContentOf(sr.TypeAvro, `{"\u0061":[2,1.50], /* why */ "type":{ },"name":"\u00e9\/"}`).String())
	require.Equal(t, "message M {\n  map<string, M> a = 1 [(b) = {c: \" // \"}];\n}\n",
		ContentOf(sr.TypeProtobuf, "message M{ // why\r\n\tmap <string,M>a=1[\n(b)={c:\" // \"}\n] ;}").String())
}

func FuzzContent(f *testing.F) {
	for _, s := range spellings {
		for _, group := range s.groups {
			f.Add(strings.Replace(s.frame, "?", group[len(group)-1], 1))
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		printed := strings.TrimSuffix(ContentOf(sr.TypeProtobuf, text).String(), "\n")
		require.Equal(t, tokenMeaning(text), tokenMeaning(printed), "every token is kept")
		if compact, err := syntax.CompactJSON([]byte(text)); err == nil {
			require.Zero(t, ContentOf(sr.TypeJSON, text).Distance(ContentOf(sr.TypeJSON, string(compact))))
		}
	})
}
