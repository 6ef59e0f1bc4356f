package identity_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// process is one run of an agent.
type process struct {
	instance   string
	credential *identity.Credential
	record     identity.Replicas
}

func startProcess(t *testing.T, store identity.Store, instance string) *process {
	p := &process{instance: instance, credential: identity.NewCredential(store, "agent")}
	p.check(t)
	return p
}

// check syncs the record, as for a bridge's check of others.
func (p *process) check(t *testing.T, others ...*process) {
	marks := map[string]string{}
	for _, other := range others {
		marks[other.instance] = other.record.ClusterMark
	}
	var err error
	if p.record, err = p.credential.SyncReplicas(t.Context(), p.record, p.instance, marks); err != nil {
		t.Error(err)
	}
}

func (p *process) isCopyFor(original *process) bool {
	return slices.Contains(original.record.CopyMarks, p.record.ClusterMark)
}

func fileStore(dir string) identity.Store {
	return identity.FileStore(filepath.Join(dir, "certificate.pem"))
}

func backUp(t *testing.T, dir string) (backup string) {
	backup = t.TempDir()
	must.NoError(t, os.CopyFS(backup, os.DirFS(dir)))
	return backup
}

// checkReplicasAgree starts replicas at the same time, none of which may count as a copy.
func checkReplicasAgree(t *testing.T, store identity.Store, count int) {
	replicas := make([]*process, count)
	var group sync.WaitGroup
	for i := range replicas {
		group.Go(func() { replicas[i] = startProcess(t, store, fmt.Sprint("replica-", i)) })
	}
	group.Wait()

	for _, p := range replicas {
		p.check(t, replicas...)
		if len(p.record.CopyMarks) > 0 || p.record.ClusterMark != replicas[0].record.ClusterMark {
			t.Errorf("%s has %+v, and the first replica has %+v", p.instance, p.record, replicas[0].record)
		}
	}
}

func TestSyncReplicas_AcceptsConcurrentReplicas(t *testing.T) {
	checkReplicasAgree(t, fileStore(t.TempDir()), 8)
}

func TestSyncReplicas_FindsCopies(t *testing.T) {
	dir := t.TempDir()
	beforeFirstStart := backUp(t, dir)
	original := startProcess(t, fileStore(dir), "original")
	replica := startProcess(t, fileStore(dir), "replica")

	for name, backup := range map[string]string{"no record": beforeFirstStart, "same mark": backUp(t, dir)} {
		copied := startProcess(t, fileStore(backup), name)
		original.check(t, replica, copied)
		replica.check(t)

		restartedCopy := startProcess(t, fileStore(backup), name+" again")
		restarted := startProcess(t, fileStore(dir), "original after "+name)
		if !copied.isCopyFor(original) || !restartedCopy.isCopyFor(restarted) {
			t.Errorf("%s: the copy has %+v, and the original has %+v", name, restartedCopy.record, restarted.record)
		}
		for _, p := range []*process{original, replica, restarted} {
			if p.isCopyFor(original) {
				t.Errorf("%s: %s counts as a copy", name, p.instance)
			}
		}
	}
}

func TestSyncReplicas_RepairsRecord(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "certificate.pem.replicas")
	original := startProcess(t, fileStore(dir), "original")
	earlier, err := os.ReadFile(file)
	must.NoError(t, err)
	copied := startProcess(t, fileStore(backUp(t, dir)), "copy")
	original.check(t, copied)

	for name, content := range map[string][]byte{"lost": nil, "damaged": earlier[:9], "reverted": earlier} {
		must.NoError(t, os.WriteFile(file, content, 0o600))
		original.check(t)
		next := startProcess(t, fileStore(dir), name)
		if next.isCopyFor(original) || !copied.isCopyFor(next) {
			t.Errorf("%s: the next process has %+v, and the copy has %+v", name, next.record, copied.record)
		}
	}
}

func TestSyncReplicas_AcceptsReplicaAfterCrashLoop(t *testing.T) {
	store := fileStore(t.TempDir())
	stable := startProcess(t, store, "stable")
	var last *process
	for i := range 100 {
		last = startProcess(t, store, fmt.Sprint("crashing-", i))
		stable.check(t, last)
	}

	last.check(t, stable)
	if len(last.record.CopyMarks) > 0 || len(last.record.Instances) > 64 {
		t.Errorf("got %+v, want no copy and at most 64 processes", last.record)
	}
}
