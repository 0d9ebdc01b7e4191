package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestMutantsOfOnePackageMeetTheTestsOfAnother(t *testing.T) {
	dir := t.TempDir()
	mutate := func(want error, flags ...string) string {
		var out strings.Builder
		flags = append(flags, "-workers=1", "-cache", dir, "-split=.", "-tests=./testdata/bank", "./testdata/account")
		require.ErrorIs(t, run(t.Context(), parseOptions(flags), &out), want)
		return out.String()
	}
	require.Contains(t, mutate(errNamedSurvivor, "-skip=/covered"), "9 mutants: 3 found, 6 survived")

	// The finds stand although their test is left out, and the survivors are tried again.
	require.Equal(t, `found	a withdrawal is a deposit	account/account.go:15	--- FAIL: TestWithdraw
found	there is no fee	account/account.go:6	--- FAIL: TestWithdraw
SURVIVED	account.Account.Withdraw: a.withdrawals++ => removed	account/account.go:14	1 tests reach it, of which 1 ran
found	account.Account.Withdraw: a.Balance -= amount + withdrawalFee => removed	account/account.go:15	--- FAIL: TestWithdraw
found	account.Account.Withdraw: err != nil after cover => false	account/account.go:11	--- FAIL: TestWithdraw
found	account.Account.Withdraw: a.cover(amount) => nil	account/account.go:11	--- FAIL: TestWithdraw
found	account.Account.cover: amount >= a.Balance => false	account/account.go:20	--- FAIL: TestWithdraw
found	account.Account.cover: amount >= a.Balance => true	account/account.go:20	--- FAIL: TestWithdraw
SURVIVED	account.Account.cover: amount >= a.Balance => >	account/account.go:20	0 tests reach it, of which 0 ran
9 mutants: 7 found, 2 survived
`, mutate(nil, "-resume", "-skip=/not_covered"))
}
