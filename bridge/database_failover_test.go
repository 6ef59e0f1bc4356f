package bridge_test

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/faultnet"
	"github.com/fairlead/fairlead/testenv/testdb"
)

// replicatedInstall has two bridges on a replicated database, an unused join token, and two groups that run v1. The
// group "shop" has autoRollback, and "mall" has syncOnConnect.
type replicatedInstall struct {
	t             *testing.T
	database      *testdb.Replicated
	endpoint      *faultnet.Proxy
	first, second *bridgetest.Bridge
	clusters      *bridgetest.FakeClusters
	// canaryStarted receives when the canary has a part of v2. The canary fails once canaryMayFail is closed.
	canaryStarted, canaryMayFail chan struct{}
}

func newReplicatedInstall(t *testing.T) *replicatedInstall {
	i := &replicatedInstall{t: t, database: testdb.StartReplicated(t, testdb.DefaultKind()),
		clusters:      &bridgetest.FakeClusters{},
		canaryStarted: make(chan struct{}, 1), canaryMayFail: make(chan struct{})}
	i.endpoint = faultnet.Start(t, i.database.PrimaryAddress)
	dsn := strings.Replace(i.database.PrimaryDSN, i.database.PrimaryAddress, i.endpoint.Address(), 1)
	i.first = bridgetest.Run(t, bridgetest.NewConfig(t, dsn))
	i.first.WaitForReady()
	i.first.StartFakePlugin()
	config := bridgetest.NewConfig(t, dsn)
	config.Name = "second-bridge"
	config.KeyFile = i.first.Config.KeyFile
	i.second = bridgetest.Run(t, config)
	i.second.WaitForReady()

	connectFakeAgent(t, i.first, i.handle, "shop-1", "shop-2", "mall-1", "mall-2")
	createGroup(t, i.first, "shop", `"autoRollback":true`)
	createGroup(t, i.first, "mall", `"syncOnConnect":true`)
	requireDeploy(t, i.first, "shop", "v1", 0)
	requireDeploy(t, i.first, "mall", "v1", 0)
	callAdmin(t, i.first, "CreateToken", `{"accounts":["new"],"uses":1,"ttlSeconds":3600}`,
		&adminv1.CreateTokenResponse{})
	return i
}

func (i *replicatedInstall) handle(start *linkv1.Start) (string, *linkv1.Failure) {
	if !bytes.Contains(start.GetOperation().GetApply().GetManifests(), []byte("app:v2")) {
		return i.clusters.Handle(start)
	}
	i.canaryStarted <- struct{}{}
	select {
	case <-i.canaryMayFail:
	case <-i.t.Context().Done():
	}
	return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Forbidden", Code: 403, Message: "denied"}
}

// failOverDuringCanary promotes a replica that lacks two seconds of writes, including those of duringLag. The canary
// then fails. It returns the result of the deploy.
func (i *replicatedInstall) failOverDuringCanary(duringLag func()) (result recordedCommand) {
	var deploy sync.WaitGroup
	deploy.Go(func() { result = deployVersion(i.t, i.first, "shop", "v2") })
	i.t.Cleanup(deploy.Wait)
	must.Receive(i.t, time.Minute, "the canary has started", i.canaryStarted)

	i.awaitMarks(0)
	i.database.StopReplication(i.t)
	duringLag()
	i.awaitMarks(2 * time.Second)
	i.endpoint.SetTargets(i.database.ReplicaAddress)
	i.database.Promote(i.t)

	close(i.canaryMayFail)
	deploy.Wait()
	return result
}

// awaitMarks waits until both bridges have committed a mark at least delay from now.
func (i *replicatedInstall) awaitMarks(delay time.Duration) {
	db, err := testdb.Open(i.database.PrimaryDSN)
	must.NoError(i.t, err)
	defer db.Close()
	const query = "SELECT COUNT(*) = 2 FROM fairlead_continuity WHERE id < 'a' AND mark > ?"
	after := time.Now().Add(delay).UnixMilli()
	i.first.WaitFor("both bridges have new marks", func() (hasMarks bool) {
		must.NoError(i.t, db.QueryRowContext(i.t.Context(), query, after).Scan(&hasMarks))
		return hasMarks
	})
}

func (i *replicatedInstall) expectJoinToken(want identity.TokenState) {
	var list adminv1.ListTokensResponse
	callAdmin(i.t, i.first, "ListTokens", "{}", &list)
	index := slices.IndexFunc(list.GetTokens(), func(token *adminv1.Token) bool { return token.GetUses() == 1 })
	if got := identity.StateOfToken(list.GetTokens()[index], time.Now()); got != want {
		i.t.Errorf("the join token is %s, want %s", got, want)
	}
}

func (i *replicatedInstall) expectAuditEntries(action string, want int) {
	var list adminv1.ListAuditResponse
	callAdmin(i.t, i.first, "ListAudit", `{"actionPrefix":"`+action+`"}`, &list)
	if got := len(list.GetEntries()); got != want {
		i.t.Fatalf("got %d audit entries for %s, want %d", got, action, want)
	}
}

func TestDatabaseFailover_KeepsRollbacksTokensAndSyncs(t *testing.T) {
	t.Parallel()
	i := newReplicatedInstall(t)
	i.failOverDuringCanary(func() {})

	checkVersion(t, i.clusters, "shop-1", "v1")
	i.expectJoinToken(identity.TokenPending)
	i.expectAuditEntries("database.restored", 0)
	i.expectAuditEntries("database.failover", 1)

	connectFakeAgent(t, i.first, i.clusters.Handle, "mall-3")
	i.first.WaitFor("the new member is synced", func() bool { return i.clusters.Get("mall-3", "app") != nil })
	waitForMembersBehind(t, i.first, "mall")
	checkVersion(t, i.clusters, "mall-3", "v1")
}

func TestDatabaseFailover_IsRestoreAfterLostDecision(t *testing.T) {
	t.Parallel()
	i := newReplicatedInstall(t)
	result := i.failOverDuringCanary(func() { i.second.Token("lost") })

	if !strings.Contains(result.Stderr, "the database was restored") || i.clusters.Get("shop-1", "notes-v2") == nil {
		t.Errorf("the rollback was not held back: %s", result.Stderr)
	}
	i.expectJoinToken(identity.TokenExpired)
	i.expectAuditEntries("database.restored", 1)

	connectFakeAgent(t, i.first, i.clusters.Handle, "mall-3")
	waitForMembersBehind(t, i.first, "mall", "mall-1 (unknown)", "mall-2 (unknown)", "mall-3")
	if i.clusters.Get("mall-3", "app") != nil {
		t.Error("the new member was synced")
	}
}
