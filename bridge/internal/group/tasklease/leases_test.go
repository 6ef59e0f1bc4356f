package tasklease

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

type fixture struct {
	*Leases

	t       *testing.T
	db      *storetest.DB
	store   *store.Store
	keyFile string
}

func TestLeases(t *testing.T) {
	server := storetest.Start(t)
	for name, test := range map[string]func(fixture){
		"one holder": fixture.testOneHolder, "release and finish": fixture.testReleaseAndFinish,
		"encryption": fixture.testEncryption, "size limit": fixture.testSizeLimit,
		"time limits":    fixture.testTimeLimits,
		"waits for Orca": fixture.testWaitsForOrca, "older plugin": fixture.testOlderPlugin,
	} {
		t.Run(name, func(t *testing.T) {
			f := fixture{t: t, db: server.NewMigratedDatabase(t), keyFile: filepath.Join(t.TempDir(), "key")}
			must.NoError(t, identity.CreateKeyFile(f.keyFile))
			f.store = f.db.Open(t)
			f.Leases = &Leases{Store: f.store, Encrypter: f.readKeys(), Log: slog.New(slog.DiscardHandler),
				Journal: journal.New(f.store, f.readKeys(), "bridge", prometheus.NewRegistry()), OnAcquire: func() {}}
			test(f)
		})
	}
}

func (f fixture) readKeys() *identity.Keyring {
	keys, err := identity.ReadKeyring(f.keyFile)
	must.NoError(f.t, err)
	return keys
}

func (f fixture) expect(what string, got, want any) {
	f.t.Helper()
	if got != want {
		f.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (f fixture) save(holder, checkpoint string) *clouddriverv1.SaveTaskResponse {
	response, err := f.Save(f.t.Context(), &clouddriverv1.SaveTaskRequest{Task: "task", Rollout: "r1", Holder: holder,
		FromOrca: true, AgeMs: 5000, Checkpoint: []byte(checkpoint)})
	must.NoError(f.t, err)
	return response
}

func (f fixture) sync(m *clouddriverv1.SyncTasksRequest) *clouddriverv1.SyncTasksResponse {
	response, err := f.Sync(f.t.Context(), m)
	f.expect("sync", err, nil)
	return response
}

// acquire returns nil if there is no task to acquire.
func (f fixture) acquire(holder string) *clouddriverv1.SyncTasksResponse_Claim {
	return append(f.sync(&clouddriverv1.SyncTasksRequest{Holder: holder, Claim: true}).GetClaimed(), nil)[0]
}

func (f fixture) exceed(d time.Duration) {
	f.db.Exec(f.t, fmt.Sprintf("UPDATE fairlead_task_lease SET renewed = renewed - %d, created = created - %[1]d",
		d.Milliseconds()+1000))
}

func (f fixture) startRollout() store.Rollout {
	summary := journal.NewSummary("prod", rollout.State{Outcome: rollout.Running, Members: []rollout.Member{
		{Name: "canary", Phase: rollout.Soaking, Changed: true}, {Name: "other", Phase: rollout.Pending}}}, nil)
	summary.AutoRollback = new(true)
	content, err := json.Marshal(summary)
	must.NoError(f.t, err)
	row := store.Rollout{ID: "r1", Group: "prod", State: "running", TaskID: "task", Plan: string(content),
		EncryptedCommand: []byte("command")}
	must.NoError(f.t, f.store.CreateRollout(f.t.Context(), row))
	return row
}

func (f fixture) testOneHolder() {
	renew := &clouddriverv1.SyncTasksRequest{Holder: "first", Running: []string{"task"}}
	f.expect("held", f.save("first", "input").GetHeld() && f.save("first", "plans").GetHeld(), true)
	f.exceed(leaseTTL)
	f.expect("renewed", len(f.sync(renew).GetRenewed()), 1)
	f.expect("task after a renewal", f.acquire("second").GetTask(), "")

	f.exceed(leaseTTL)
	var plugins sync.WaitGroup
	var acquired atomic.Int64
	for i := range 8 {
		plugins.Go(func() {
			if f.acquire(fmt.Sprint(i)) != nil {
				acquired.Add(1)
			}
		})
	}
	plugins.Wait()
	f.expect("acquired tasks", acquired.Load(), int64(1))
	f.expect("held by the old holder", f.save("first", "outdated").GetHeld(), false)
	f.expect("renewed by the old holder", len(f.sync(renew).GetRenewed()), 0)
	f.sync(&clouddriverv1.SyncTasksRequest{Holder: "first", Finished: []string{"task"}})
	f.exceed(leaseTTL)
	f.expect("checkpoint", string(f.acquire("last").GetCheckpoint()), "plans")
}

func (f fixture) testReleaseAndFinish() {
	f.save("first", "plans")
	f.sync(&clouddriverv1.SyncTasksRequest{Holder: "first", Released: []string{"task"}})
	task := f.acquire("second")
	f.expect("rollout", task.GetRollout(), "r1")
	f.expect("keeps its age", task.GetAgeMs() >= 5000, true)
	f.expect("recorded", task.GetRecorded(), false)
	f.sync(&clouddriverv1.SyncTasksRequest{Holder: "second", Finished: []string{"task"}})
	f.expect("rows", f.db.CountRows(f.t, "fairlead_task_lease", "TRUE"), 0)
}

func (f fixture) testEncryption() {
	f.save("first", "password")
	stored := f.db.QueryStrings(f.t, "SELECT sealed FROM fairlead_task_lease")[0]
	f.expect("plaintext is stored", strings.Contains(stored, "password"), false)
	_, err := identity.AddKey(f.keyFile)
	must.NoError(f.t, err)
	_, _, err = identity.RotateKey(f.t.Context(), f.store, f.readKeys())
	must.NoError(f.t, err)
	_, err = identity.DropOldKeys(f.keyFile)
	must.NoError(f.t, err)
	f.Encrypter = f.readKeys()
	f.exceed(leaseTTL)
	f.expect("checkpoint", string(f.acquire("third").GetCheckpoint()), "password")
}

func (f fixture) testSizeLimit() {
	f.expect("resumable", f.save("first", strings.Repeat("x", maxCheckpointBytes)).GetResumable(), true)
	response := f.save("first", strings.Repeat("x", maxCheckpointBytes+1))
	f.expect("held without a checkpoint", response.GetHeld() && !response.GetResumable(), true)
	f.exceed(leaseTTL)
	f.expect("the outdated checkpoint is gone", f.acquire("second").GetProblem(), "the operation has no checkpoint")
}

func (f fixture) testTimeLimits() {
	f.save("first", "plans")
	for age, want := range map[time.Duration]bool{ResumeTimeout: true, ResumeTimeout + time.Second: false} {
		got, err := f.MayResume(f.t.Context(), store.Rollout{TaskID: "task", HeartbeatAge: age})
		must.NoError(f.t, err)
		f.expect("may resume after "+age.String(), got, want)
	}
	f.exceed(ResumeTimeout)
	must.NoError(f.t, f.Prune(f.t.Context()))
	f.expect("too late to start", strings.Contains(f.acquire("second").GetProblem(), "30 minutes"), true)
	f.exceed(expiredLeaseRetention)
	must.NoError(f.t, f.Prune(f.t.Context()))
	f.expect("rows", f.db.CountRows(f.t, "fairlead_task_lease", "TRUE"), 0)
}

func (f fixture) testWaitsForOrca() {
	f.save("first", "plans")
	f.startRollout()
	f.exceed(leaseTTL)
	f.expect("recorded", f.acquire("second").GetRecorded(), true)
	signals, err := f.store.RolloutSignals(f.t.Context(), "r1")
	must.NoError(f.t, err)
	f.expect("paused", signals.TaskWasPolled && signals.TimeSinceLastPoll > rollout.OrcaPollTTL, true)
}

func (f fixture) testOlderPlugin() {
	ctx := f.t.Context()
	must.NoError(f.t, f.EnsureLease(ctx, f.startRollout()))
	response, err := f.Abandon(ctx, &clouddriverv1.AbandonRolloutRequest{Rollout: "r1",
		Reason: f.acquire("new").GetProblem()})
	must.NoError(f.t, err)
	const reason = "Clouddriver stopped, and the rollout cannot be resumed: the operation has no checkpoint"
	f.expect("error", response.GetError(), "group prod: "+reason+`
1 of 2 clusters changed: canary (soaking)
autoRollback restores the changed clusters
see "fairlead group status prod --rollout r1"`)
	signals, err := f.store.RolloutSignals(ctx, "r1")
	must.NoError(f.t, err)
	f.expect("stop request", signals.StopReason, reason)
}
