package cli

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func FuzzJAASComments(f *testing.F) {
	f.Add("new", `password="old"`)
	f.Add(`a//b/*c*/"\`, `it's password='old' "`)
	f.Fuzz(func(t *testing.T, password, comment string) {
		if !utf8.ValidString(password) || strings.ContainsAny(comment, "\r\n") || strings.Contains(comment, "*/") {
			t.Skip("the password is not UTF-8, or the comment would end early")
		}
		quoted := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(password) + `"`
		for _, c := range []string{"/* " + comment + "\n*/", "//" + comment + "\n"} {
			jaas := c + "a.PlainLoginModule required username=alice" + c + "password=" + c + quoted + c + "; //" + comment
			login := clientProperties{"sasl.jaas.config": jaas}.login(nil)
			require.False(t, login.otherModule, jaas)
			require.Equal(t, []string{"alice", password}, []string{login.user, login.password}, jaas)
		}
	})
}
