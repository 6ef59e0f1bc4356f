package bridge_test

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/backup"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const restoreProblem = "a restore of the database was detected"

// runWithKeyOf starts another bridge with the key file of b.
func runWithKeyOf(t *testing.T, b *bridgetest.Bridge, dsn string) *bridgetest.Bridge {
	c := bridgetest.NewConfig(t, dsn)
	c.KeyFile = b.Config.KeyFile
	other := bridgetest.Run(t, c)
	other.WaitForReady()
	return other
}

// exchangeMarks connects an agent that has kept a mark, and returns the mark that it gets after the check.
func exchangeMarks(b *bridgetest.Bridge, kept []byte) []byte {
	hello := bridgetest.NewHello("agent", "prod")
	hello.DatabaseMark = kept
	agent := b.ConnectAgent(hello)
	defer agent.Disconnect()
	return agent.WaitForFrame("a database mark", func(frame *linkv1.SessionDown) bool {
		return len(frame.GetDatabaseMark()) > 0
	}).GetDatabaseMark()
}

func createJoinToken(t *testing.T, b *bridgetest.Bridge) {
	callAdmin(t, b, "CreateToken", `{"accounts":["new"],"uses":1,"ttlSeconds":3600}`, &adminv1.CreateTokenResponse{})
}

func expectJoinTokenState(t *testing.T, b *bridgetest.Bridge, want identity.TokenState) {
	t.Helper()
	var list adminv1.ListTokensResponse
	callAdmin(t, b, "ListTokens", "{}", &list)
	var got identity.TokenState
	for _, token := range list.GetTokens() {
		if token.GetUses() == 1 {
			got = identity.StateOfToken(token, time.Now())
		}
	}
	if got != want {
		t.Errorf("the join token is %s, want %s", got, want)
	}
}

func TestRestore_IsNotInferredFromAgentOfCopy(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	original := bridgetest.Run(t, bridgetest.NewConfig(t, server.NewMigratedDatabase(t).DSN))
	original.WaitForReady()
	createJoinToken(t, original)

	drill := runWithKeyOf(t, original, server.NewMigratedDatabase(t).DSN)
	exchangeMarks(original, exchangeMarks(drill, nil))

	expectJoinTokenState(t, original, identity.TokenPending)
	for _, procedure := range []string{"GetStatus", "Diagnose", "ListAudit"} {
		_, body := original.Post("/fairlead.admin.v1.AdminService/"+procedure, "{}")
		if strings.Contains(body, restoreProblem) || strings.Contains(body, "database.restored") {
			t.Errorf("%s reports a restore: %s", procedure, body)
		}
	}
}

func TestRestore_WithStoppedBridgesIsInStatus(t *testing.T) {
	t.Parallel()
	dsn := storetest.Migrated(t).DSN
	first := bridgetest.Run(t, bridgetest.NewConfig(t, dsn))
	first.WaitForReady()
	createJoinToken(t, first)
	must.NoError(t, first.Stop())
	restore := backup.Take(t, dsn)

	second := runWithKeyOf(t, first, dsn)
	mark := exchangeMarks(second, nil)
	must.NoError(t, second.Stop())
	restore()

	third := runWithKeyOf(t, first, dsn)
	exchangeMarks(third, mark)
	expectJoinTokenState(t, third, identity.TokenExpired)
	awaitProblem(third, restoreProblem, true)
}
