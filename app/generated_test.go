package app

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/test/generatedtest"
)

// The help texts of the keys and the example file are generated from the source. This test
// regenerates them, or fails if they are outdated.
func TestGenerated(t *testing.T) {
	var docs bytes.Buffer
	collect(t, &docs, "", reflect.TypeFor[Config]())
	generatedtest.File(t, "config_docs.txt", docs.String())

	docFile = docs.String()
	var yaml bytes.Buffer
	writeExample(&yaml, *withStandardPlugins(t))
	generatedtest.File(t, "../config.example.yaml", yaml.String())
}

// collect writes "key text" for each key of a section, from the comments at
// its fields.
func collect(t *testing.T, docs *bytes.Buffer, prefix string, section reflect.Type) {
	t.Helper()
	comments := commentsOf(t, section)
	for i := range section.NumField() {
		f := section.Field(i)
		tag, options, _ := strings.Cut(f.Tag.Get("config"), ",")
		switch {
		case options == "squash":
			collect(t, docs, prefix, f.Type)
		case tag == "":
		case f.Type.Kind() == reflect.Struct:
			collect(t, docs, prefix+tag+".", f.Type)
		case f.Type.Kind() == reflect.Map:
			collect(t, docs, prefix+tag+"."+config.AnyName+".", f.Type.Elem())
		default:
			fmt.Fprintf(docs, "%s %s\n", prefix+tag, sentence(f.Name, comments[f.Name]))
		}
	}
}

// commentsOf returns the comments at the fields of a struct of this module.
func commentsOf(t *testing.T, of reflect.Type) map[string]string {
	t.Helper()
	folder := filepath.Join("..", strings.TrimPrefix(of.PkgPath(), "github.com/iggykafka/gateway"))
	sources, err := filepath.Glob(filepath.Join(folder, "*.go"))
	require.NoError(t, err)
	comments := map[string]string{}
	for _, source := range sources {
		file, err := parser.ParseFile(token.NewFileSet(), source, nil, parser.ParseComments)
		require.NoError(t, err)
		ast.Inspect(file, func(n ast.Node) bool {
			spec, ok := n.(*ast.TypeSpec)
			if !ok || spec.Name.Name != of.Name() {
				return true
			}
			body, ok := spec.Type.(*ast.StructType)
			if !ok {
				return true
			}
			for _, f := range body.Fields.List {
				for _, name := range f.Names {
					comments[name.Name] = strings.Join(strings.Fields(f.Doc.Text()), " ")
				}
			}
			return false
		})
	}
	return comments
}

// sentence turns a Go comment, which begins with the field's name, into text
// for a reader who never sees that name.
func sentence(name, comment string) string {
	text := strings.TrimPrefix(comment, name+" ")
	text = strings.TrimPrefix(text, "is ")
	if text == "" {
		return text
	}
	runes := []rune(text)
	runes[0] = unicode.ToUpper(runes[0])
	return string(runes)
}

var defaultInText = regexp.MustCompile(`\b[Dd]efault ((?:[^:;).]|\.\d)+)`)

// Every key has a help text, and the default in it is the actual one.
func TestEveryKeySaysItsDefault(t *testing.T) {
	for _, k := range defaults().keyTree().Reference() {
		want, isText := k.String(), k.Kind() == config.Text
		switch found := defaultInText.FindStringSubmatch(k.Help); {
		case want == "":
			require.Contains(t, k.Help, `(default "": `, k.Name)
		case isText:
			require.Contains(t, strings.ToLower(k.Help), "default "+strings.ToLower(want), k.Name)
		case found == nil:
			t.Errorf("%s: the comment at its field has no (default ...); run go generate ./app: %q", k.Name, k.Help)
		default:
			require.NoError(t, k.Set(found[1]), k.Name)
			require.Equal(t, want, k.String(), k.Name)
		}
	}
}

func withStandardPlugins(t *testing.T) *loaded {
	l, err := program{modules: []fx.Option{gateway.Plugins()}}.defaults()
	require.NoError(t, err)
	return &l
}

func defaults() *loaded { return &loaded{Config: DefaultConfig()} }
