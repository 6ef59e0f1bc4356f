package operations

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestProblems_NameWhatBlocksValidChanges(t *testing.T) {
	for message, want := range map[string]string{
		`secrets "hunter2" is forbidden: User "agent" cannot patch resource "secrets" in API group ""`: "RBAC",
		`Internal error occurred: failed calling webhook "policy.example.com": hunter2`:                "policy.example.com",
		`etcdserver: mvcc: database space exceeded`:                                                    "NOSPACE",
		`admission webhook "policy.example.com" denied the request`:                                    "[]",
		`namespaces "shop" not found`:                                                                  "create the namespace",
		`namespaces "typo" not found`:                                                                  "[]",
		`pods "web" is forbidden: exceeded quota`:                                                      "[]",
	} {
		synctest.Test(t, func(t *testing.T) {
			var h History
			failure := &linkv1.Outcome{Failures: []*linkv1.Failure{{Message: message}}}
			success := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
			expect := func(want string) {
				t.Helper()
				got := fmt.Sprint(h.Problems(func(string) []string { return []string{"shop"} }))
				if !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
					t.Errorf("%s: got %s, want %s", message, got, want)
				}
			}
			h.blocked.observe("prod", true, failure)
			h.blocked.observe("prod", false, success)
			expect(want)
			h.blocked.observe("prod", true, success)
			expect("[]")
			h.blocked.observe("prod", true, failure)
			time.Sleep(blockedChangeTTL + time.Second)
			expect("[]")
		})
	}
}
