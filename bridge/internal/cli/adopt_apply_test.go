package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// adoptFixture is a real bridge whose Clouddriver has the accounts own-1 to own-4. The fake agent caches nothing, so a
// proxy in front of the bridge reports connected accounts as cached. The proxy can also simulate Ctrl-C at a chosen
// call.
type adoptFixture struct {
	*armoryFixture

	mu sync.Mutex
	// uncachedAccount is never reported as cached. interrupt cancels the command when it calls the procedure
	// interruptAt.
	uncachedAccount string
	interruptAt     string
	interrupt       func()
}

func newAdoptFixture(t *testing.T) *adoptFixture {
	t.Helper()
	a := &adoptFixture{armoryFixture: newArmoryFixture(t)}
	var accounts []map[string]any
	for n := range 4 {
		accounts = append(accounts, map[string]any{"name": fmt.Sprint("own-", n+1),
			"kubeconfigContents": testKubeconfig})
	}
	a.StartFakePlugin(accounts...)
	a.connectAgent("eu")
	list := connect.NewUnaryHandler(adminv1connect.AdminServiceListAccountsProcedure, a.listAccounts)
	server := httpproxy.Start(t, httpproxy.Hooks{
		Request: func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			a.mu.Lock()
			interruptAt, interrupt := a.interruptAt, a.interrupt
			a.mu.Unlock()
			switch r.URL.Path {
			case interruptAt:
				interrupt()
			case adminv1connect.AdminServiceListAccountsProcedure:
				list.ServeHTTP(w, r)
			default:
				next.ServeHTTP(w, r)
			}
		},
	}, a.URL)
	a.address = server.URL
	setEnv(t, "FAIRLEAD_BRIDGE", server.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", a.Config.Admin.TokenFile)
	return a
}

// listAccounts responds only when no account is pending, so that the output does not depend on timing.
func (a *adoptFixture) listAccounts(ctx context.Context,
	r *connect.Request[adminv1.ListAccountsRequest]) (*connect.Response[adminv1.ListAccountsResponse], error) {
	request := connect.NewRequest(r.Msg)
	request.Header().Set("Authorization", r.Header().Get("Authorization"))
	for {
		response, err := adminv1connect.NewAdminServiceClient(http.DefaultClient, a.URL).ListAccounts(ctx, request)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(response.Msg.GetAccounts(), func(account *adminv1.Account) bool {
			return slices.Contains(r.Msg.GetKindsOf(), account.GetName()) &&
				(account.GetState() != "connected" || account.GetProblem() != "")
		}) {
			time.Sleep(50 * time.Millisecond)
			continue
		}
		a.mu.Lock()
		for _, account := range response.Msg.GetAccounts() {
			if account.GetState() == "connected" && account.GetName() != a.uncachedAccount {
				account.KindsLive = []string{"pod"}
				account.KindsPending = nil
			}
		}
		a.mu.Unlock()
		return connect.NewResponse(response.Msg), nil
	}
}

func (a *adoptFixture) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
}

// runUntilInterrupt runs a command, interrupts it at its first call of a procedure, and returns its output.
func (a *adoptFixture) runUntilInterrupt(procedure, args string) string {
	a.t.Helper()
	ctx, cancel := context.WithCancel(a.t.Context())
	defer cancel()
	a.update(func() { a.interruptAt, a.interrupt = procedure, cancel })
	defer a.update(func() { a.interruptAt = "" })
	o := newOptions(a.t)
	c := newRootCommand(o)
	var out bytes.Buffer
	c.SetOut(&out)
	c.SetArgs(strings.Fields(args))
	if err := c.ExecuteContext(ctx); o.ExitCode(err) != cmdutil.ExitInterrupted ||
		!strings.Contains(cmdutil.ErrorMessage(err), "Run the same command again to resume") {
		a.t.Fatalf("fairlead %s: %v\n%s", args, err, &out)
	}
	return out.String()
}

func TestAdopt_ResumesAfterInterrupt(t *testing.T) {
	t.Parallel()
	a := newAdoptFixture(t)
	const apply = "adopt --apply --accounts own-* --wave 50% --soak 0s --wait 0s"
	interruptedOut := a.runUntilInterrupt(adminv1connect.AdminServiceListOperationsProcedure, apply)
	if !strings.Contains(interruptedOut, "2 accounts moved but not yet verified: own-1, own-2.") {
		t.Errorf("unexpected output after Ctrl-C:\n%s", interruptedOut)
	}

	// The wave became unhealthy during the interruption, so no further wave starts.
	a.update(func() { a.uncachedAccount = "own-2" })
	a.expectOutput(cmdutil.ExitFailed, apply, "0 of 2 accounts moved", "1 of 2 accounts are not usable",
		"own-2 is not fully cached yet",
		"--rollback --yes --accounts own-2", "fairlead adopt --rollback --yes --accounts 'own-*'")
	a.expectOutput(0, "adopt --accounts own-*", "own-1 moved in Clouddriver's configuration moved in wave 1",
		"2 ready, 2 already moved", "fairlead adopt --apply --accounts 'own-*'")

	// The wave percentage still refers to all accounts.
	a.expectOutput(0, "account deactivate own-2 --wait 0s")
	a.expectOutput(0, apply, "1 account already moved and usable", "2 of 2 moved: 2 accounts usable after",
		"2 of 2 accounts moved", "1 account deactivated and served by Clouddriver: own-2.")

	// The last wave is verified even if nothing remains to migrate.
	a.update(func() { a.uncachedAccount = "own-4" })
	a.expectOutput(cmdutil.ExitFailed, apply, "own-4 is not fully cached yet")
	a.update(func() { a.uncachedAccount = "" })
	out, _, err := executeCLI(t, strings.Fields(apply+" -o json")...)
	var report struct{ Results []struct{ Done bool } }
	if err != nil || json.Unmarshal([]byte(out), &report) != nil || len(report.Results) != 4 ||
		!report.Results[3].Done {
		t.Errorf("as JSON: %v\n%s", err, out)
	}

	// Rollback must handle accounts updated from Clouddriver, as after a secret rotation, and more than one page of
	// waves.
	a.db.ExecAndLog(t, "UPDATE fairlead_dynamic SET revision = revision + 1 WHERE name = 'own-1'")
	a.db.Exec(t, "INSERT INTO fairlead_wave (actor, patterns, created) VALUES "+
		strings.Repeat(`,('somebody', '["x"]', 1)`, 250)[1:])
	a.runUntilInterrupt(adminv1connect.AdminServiceRollbackMigrationProcedure, "adopt --rollback --yes")
	a.expectOutput(0, "adopt --rollback --yes", "own-1 moved back", "4 of 4 accounts moved back")
	a.expectOutput(cmdutil.ExitNotFound, "adopt --rollback --yes", "nothing to move back")
	a.expectOutput(0, "adopt", "4 ready, 0 already moved")
}
