package operations

import (
	"io"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func testRepeatedReadIsNotRecorded(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, 0)
	a := w.connect("s", "i", "a")
	// The mutation is last, so its row shows that the history has processed both operations.
	for _, mutation := range []bool{false, true} {
		ended := w.runAsync(t.Context(), "a", newGet("x"), call.Options{IsMutation: mutation, IsRepeatedRead: true},
			io.Discard)
		id, _ := a.expectStart("the operation")
		a.sendOutcome(id, doneOutcome())
		must.NoError(t, must.Receive(t, waitTimeout, "the operation", ended).err)
	}
	must.Eventually(t, waitTimeout, "the mutation is stored", func() bool {
		return d.CountRows(t, "fairlead_operation", "outcome = 'succeeded'") > 0
	})
	if n := d.CountRows(t, "fairlead_operation", "TRUE"); n != 1 {
		t.Errorf("the history has %d rows, want only the mutation", n)
	}
}
