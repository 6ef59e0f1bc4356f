package session_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// recordingMarks issues a new mark on each call, and records the marks that agents return.
type recordingMarks struct {
	issued       atomic.Uint32
	lastRestore  atomic.Int64
	restoreReads atomic.Int64
	returned     chan string
}

func (m *recordingMarks) Current() []byte    { return []byte{byte(m.issued.Add(1))} }
func (m *recordingMarks) Return(mark []byte) { m.returned <- string(mark) }

func (m *recordingMarks) LastRestore() int64 {
	m.restoreReads.Add(1)
	return m.lastRestore.Load()
}

// An agent's mark is the evidence of a database restore, so the bridge must read it before replacing it.
func TestDatabaseMark_IsReplacedOnlyAfterHello(t *testing.T) {
	t.Parallel()
	marks := &recordingMarks{returned: make(chan string, 10)}
	w := newFixtureWith(t, storetest.Migrated(t), "b", cache.Options{},
		func(c *session.Config) { c.DatabaseMarks = marks })

	a := w.openAuthenticated()
	a.mustSend(heartbeatFrame(1))
	if f := must.Receive(t, waitTimeout, "the close", a.down); f.GetClose() == nil || f.GetDatabaseMark() != nil {
		t.Errorf("without a Hello, got %v", f)
	}

	a = w.openAuthenticated()
	hello := helloFrame("i", nil, "a")
	hello.GetHello().DatabaseMark = []byte("kept")
	a.mustSend(hello)
	welcome := must.Receive(t, waitTimeout, "the Welcome", a.down)
	if len(marks.returned) != 1 || <-marks.returned != "kept" || welcome.GetDatabaseMark() == nil {
		t.Errorf("the kept mark was not read, or %v has no mark", welcome)
	}

	go a.sendHeartbeats()
	a.secret = welcome.GetWelcome().GetSessionSecret()
	operations := a.openOperations()
	a.awaitAttached("a")
	result := w.startOperation(t, "a")
	start := awaitStart(t, operations)
	completeOperation(t, operations, start.GetId(), result)
	if start.GetDatabaseMark() == nil {
		t.Error("the operation has no mark")
	}

	a.mustSend(hello)
	a.awaitClose(linkv1.Close_CODE_PROTOCOL)
	if len(marks.returned) > 0 {
		t.Error("the mark of a second Hello was read")
	}
}

func TestRestore_IsRepairedDespiteFailedWrite(t *testing.T) {
	t.Parallel()
	marks := &recordingMarks{returned: make(chan string, 1000)}
	w, storage := newFaultyFixture(t, func(c *session.Config) {
		c.DatabaseMarks = marks
		c.CacheCheckInterval, c.CacheTickInterval = time.Hour, time.Hour
	})
	agent := joinAccounts(w, "a", 1).agents[0]
	reads := marks.restoreReads.Load()
	w.waitFor("a round of repairs has handled the attach", func() bool { return marks.restoreReads.Load() >= reads+2 })

	storage.fail("CompleteRepair", agent.account, errInjected)
	const restoredAt = 1000
	w.expectRepair("a restore", func() {
		w.db.Exec(t, "UPDATE cats_v1_pod SET body_hash = REPEAT('0', 64)")
		w.db.Exec(t, "INSERT INTO fairlead_continuity (id, mark, restored) VALUES ('restore-after-0', 0, ?)", restoredAt)
		marks.lastRestore.Store(restoredAt)
		storage.awaitFailures(t, "CompleteRepair", agent.account, 1)
		storage.fail("CompleteRepair", agent.account, nil)
	}, agent)

	if repaired, err := w.store.RepairedAccounts(t.Context(), restoredAt); err != nil || len(repaired) != 1 {
		t.Errorf("got the repaired accounts %v and %v", repaired, err)
	}
}
