package config

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

// Package app tests loading with the gateway's own keys.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type sample struct {
	Name   string                 `config:"name"`
	Tags   []string               `config:"tags"`
	Wait   time.Duration          `config:"wait"`
	Token  string                 `config:"token,secret"`
	Groups map[string]sampleGroup `config:"groups"`
}

type sampleGroup struct {
	Members map[string]sampleMember `config:"members"`
}

type sampleMember struct {
	Weight int8 `config:"weight"`
	Active bool `config:"active"`
}

func (sampleMember) Default() sampleMember { return sampleMember{Active: true} }

func treeOf(s *sample) Tree { return NewTree(s, func(*Key) {}, nil) }

func loadFile(t *testing.T, content string) (s sample, problems []string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "c.yaml")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	problems = treeOf(&s).Load(Sources{File: path}).Problems()
	return s, problems
}

func TestNestedEntriesAndMerges(t *testing.T) {
	s, problems := loadFile(t, "groups:\n  a: {members: {x: &x {weight: 010}, y: {<<: [*x], active: no}, z: {<<: *x, weight: 3}}}")
	require.Empty(t, problems)
	require.Equal(t, map[string]sampleMember{"x": {10, true}, "y": {10, false}, "z": {3, true}}, s.Groups["a"].Members)
}

func TestFileLimits(t *testing.T) {
	lines := func(n int, format string) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, format+"\n", i+1, i)
		}
		return b.String()
	}
	for _, c := range []struct{ content, want string }{
		{strings.Repeat("{a: ", 9000) + "1" + strings.Repeat("}", 9000), "nested too deeply"},
		{strings.Repeat("[", 20_000), "nested too deeply"},
		{"a: &a {b: *a}", "nested too deeply"},
		{"a: &a {<<: *a}", "nested too deeply"},
		{strings.Repeat("#", maxFileSize+1), "is larger than 1048576 bytes"},
		{lines(30_000, "k%d: %d"), "has more than 5000 keys"},
		{"k0: &k0 {a: 1}\n" + lines(12, "k%d: &k%[1]d {a: *k%[2]d, b: *k%[2]d, c: *k%[2]d, d: *k%[2]d}"), "has more than 5000 keys"},
		{"k0: &k0 {a: 1}\n" + lines(12, "k%d: &k%[1]d {<<: [*k%[2]d, *k%[2]d, *k%[2]d, *k%[2]d]}"), "has more than 100000 values"},
	} {
		_, problems := loadFile(t, c.content)
		require.Len(t, problems, 1, c.want)
		assert.Contains(t, problems[0], c.want)
	}
	_, problems := loadFile(t, lines(100, "k%d: %d"))
	require.Equal(t, []string{"and 80 more problems"}, problems[maxProblems:])
	require.Equal(t, []string{"configuration file /dev/zero: is larger than 1048576 bytes"}, treeOf(&sample{}).Load(Sources{File: "/dev/zero"}).Problems())
}

func TestExampleReadsBack(t *testing.T) {
	for _, text := range []string{"", "null", "~", "-", "a: b", "#", "a\nb", `"`, "010", "é", "a,b"} {
		want := sample{Name: text, Tags: []string{"x", "y" + text}, Wait: time.Hour}
		var file bytes.Buffer
		WriteExample(&file, treeOf(&want).Reference())
		got, problems := loadFile(t, file.String())
		require.Empty(t, problems, file.String())
		require.Zero(t, got, "every key is commented out")
		got, problems = loadFile(t, regexp.MustCompile(`(?m)^# (\w+: )`).ReplaceAllString(file.String(), "$1"))
		require.Empty(t, problems, file.String())
		require.Equal(t, want, got)
	}
}

func TestPluginTypesAreChecked(t *testing.T) {
	type recursive struct {
		Children map[string]recursive `config:"children"`
	}
	for want, settings := range map[string]any{
		"must be a struct":  &sample{},
		"nested too deeply": recursive{},
		"needs a tag": struct {
			A int `config:"maxSize"`
		}{},
		"unsupported type time.Time": struct {
			A time.Time `config:"a"`
		}{},
		"unsupported type map[string]string": struct {
			A map[string]string `config:"a"`
		}{},
		"invalid option": struct {
			A string `config:"a,secrte"`
		}{},
		"repeats the name a": struct {
			A, B int `config:"a"`
		}{},
	} {
		_, err := NewPlugin("p", settings)
		assert.ErrorContains(t, err, want)
	}
	_, err := NewPlugin("my-plugin", sample{})
	require.ErrorContains(t, err, "invalid plugin name")
}

func TestPluginReusesAStructOfTheGateway(t *testing.T) {
	t.Parallel()
	_, err := NewPlugin("p", struct {
		Limit int           `config:"limit,zero"`
		Wait  time.Duration `config:"wait,zero"`
	}{})
	require.NoError(t, err)
}

func FuzzYAML(f *testing.F) {
	for _, seed := range []string{"name: a\ntags: [b, c]\nwait: 7d", "groups: {a: &a {members: {x: {weight: 1}}}, b: {<<: *a}}", "token: !!binary YQ==\n---\n", "a=b"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		settings, err := parseYAML(content, func(key string) bool { return key == "token" })
		if err != nil {
			require.NotContains(t, err.Error(), "\n")
			return
		}
		tree := treeOf(&sample{})
		l := loader{Report: &Report{Origins: map[string]string{}}, reference: tree.Reference()}
		for _, s := range settings[:min(len(settings), 20)] {
			l.keys = tree.KeysWith([]string{s.key})
			l.apply(s)
		}
	})
}

func TestBracketsThatAreNoList(t *testing.T) {
	for _, text := range []string{`[^"]+`, `[^"]`, `["']`, `[a-z]'s`, `[a],"b"`, `[a] #1,b`, `[a: 1,b]`, `[::1]:1,[::2]:2`, `[::1],[::2]`} {
		var s sample
		require.Empty(t, treeOf(&s).Load(Sources{Flags: map[string]string{"tags": text}}).Problems(), text)
		require.Equal(t, strings.Split(text, ","), s.Tags, text)
	}
	s, problems := loadFile(t, `tags: "[a,b]"`)
	require.Empty(t, problems)
	require.Equal(t, []string{"[a", "b]"}, s.Tags)
}

func TestSecretInPlaceOfAFileNameIsNotShown(t *testing.T) {
	body := "MIGH" + strings.Repeat("secret", 20)
	pem := "-----BEGIN PRIVATE KEY-----\n" + body + "\n-----END PRIVATE KEY-----\n"
	for _, value := range []string{pem, strings.ReplaceAll(pem, "\n", " "), "${KEY}", body, base64.StdEncoding.EncodeToString([]byte(pem)), "eyJh.eyJz.secret"} {
		var s struct {
			Key string `config:"key,path"`
		}
		report := NewTree(&s, func(*Key) {}, nil).Load(Sources{Flags: map[string]string{"key": value}, Environ: []string{"KEY=" + pem}})
		require.Equal(t, []string{"key: " + errContent.Error() + " (flag --key)"}, report.Problems())
		require.Equal(t, "(hidden)", s.Key)
	}
}

func TestVariablesWithoutLineEndsShowNoSecret(t *testing.T) {
	for _, name := range []string{EnvName("wait"), EnvName("name"), FileVar} {
		for _, separator := range []string{" ", "", "\r", ";", `\n`} {
			var s sample
			report := treeOf(&s).Load(Sources{Environ: []string{name + "=1s" + separator + EnvName("token") + "=hunter2"}})
			require.Equal(t, []string{name + ": its value contains another variable; put each variable on a line of its own"}, report.Problems())
			require.Zero(t, s)
		}
	}
}
