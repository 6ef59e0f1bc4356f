package rollout

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

func TestMachine_DelaysOnlyProgressSaves(t *testing.T) {
	const delay = 3 * time.Second
	start := time.Unix(1, 0)
	m := New(start, Config{}, []Member{{Name: "a", Phase: Progressing, Wave: 1}})
	expectSave := func(elapsed time.Duration, stateChanged bool) {
		t.Helper()
		actions := m.saveOrFinish(start.Add(elapsed))
		if len(actions) != 1 || actions[0].(Save).StateChanged != stateChanged {
			t.Fatalf("after %s: got %+v, want a Save with StateChanged=%t", elapsed, actions, stateChanged)
		}
		m.RecordSaveSuccess(Signals{ProgressSaveDelay: delay})
	}
	expectSave(0, true)
	m.RecordHealthProgress("a", Problem{Reason: "starting"})
	expectSave(heartbeatInterval, false)
	expectSave(delay, true)
	m.Stop(Problemf(reasoncode.Aborted, "aborted"))
	expectSave(delay+TickInterval, true)
}
