package admin

import (
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestTheTrailSaysWhichAccountsWereNotTaken(t *testing.T) {
	taken := &adminv1.DynamicResult{Name: "a", Code: "created"}
	if err := joinResultErrors([]*adminv1.DynamicResult{taken}); err != nil {
		t.Error(err)
	}
	err := joinResultErrors(
		[]*adminv1.DynamicResult{taken, {Name: "b", Code: "invalid", Reason: "kubeconfigContents: missing"}},
	)
	if err == nil || err.Error() != "b: invalid: kubeconfigContents: missing" {
		t.Error(err)
	}
}
