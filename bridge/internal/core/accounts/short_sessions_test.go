package accounts

import (
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestIsUnstable_ReportsCrashLoopButNotRestarts(t *testing.T) {
	const never = 600
	for _, test := range []struct {
		up, down   int64
		isGraceful bool
		reportedAt int64
	}{
		{10, 20, false, 41}, {10, 20, true, 41}, {2, 1, false, 6}, {20, 5, false, 50}, {10, 5, true, 45},
		{40, 5, true, never}, {120, 20, false, never},
	} {
		account := Account{Facts: &linkv1.Facts{}} // A stable session ends at second 0.
		for second := int64(1); second < never; second++ {
			now := time.Unix(second, 0)
			switch second % (test.up + test.down) {
			case test.down:
				account.LocalSessionIDs = []string{"session"}
				account.ConnectedSince = now
			case 0:
				account.LocalSessionIDs = nil
				session := EndedSession{StartedAt: account.ConnectedSince, EndedAt: now, IsGraceful: test.isGraceful}
				if session.isShort() {
					account.Facts.ShortSessions = addShortSession(account.Facts.GetShortSessions(), session,
						isRestartOutage(time.Duration(test.down)*time.Second))
				}
			}
			if got := account.IsUnstable(now); got != (second >= test.reportedAt) {
				t.Fatalf("%+v: got %t after %d seconds", test, got, second)
			}
		}
	}
}
