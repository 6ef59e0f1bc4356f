package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestDoctor_ComparesStoredAccountsWithProfileHeaderLimit(t *testing.T) {
	t.Parallel()
	database := storetest.Migrated(t)
	tables := database.Open(t)
	_, err := tables.PutAccount(t.Context(), "prod", "{}", "agent", store.AccountPreconditions{})
	must.NoError(t, err)
	must.NoError(t, tables.CreateGroup(t.Context(), store.Group{Name: "stored", Definition: "{}"}))
	config := bridgeConfigFlag(t, database.DSN, "accounts: {groups: [{name: all, accounts: [prod]}]}")
	for limit, wantCode := range map[int]int{1030: cmdutil.ExitCheckFailed, 8192: 0} {
		setting := profileFlags(t, fmt.Sprintf("server.max-http-header-size: %d", limit))
		out, code := runCLI(t, "doctor --all "+config+" "+setting)
		want := fmt.Sprintf("for 3 accounts, request headers take about 1039 bytes, and Clouddriver's limit is %d", limit)
		if code != wantCode || !strings.Contains(out, want) {
			t.Errorf("got exit code %d, want %d and %q in:\n%s", code, wantCode, want, out)
		}
	}
}
