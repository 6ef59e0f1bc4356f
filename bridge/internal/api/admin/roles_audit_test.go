package admin

import (
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestJoinResultErrors_ListsFailedAccounts(t *testing.T) {
	created := &adminv1.DynamicResult{Name: "a", Code: "created"}
	if err := joinResultErrors([]*adminv1.DynamicResult{created}); err != nil {
		t.Error(err)
	}
	err := joinResultErrors(
		[]*adminv1.DynamicResult{created, {Name: "b", Code: "invalid", Reason: "kubeconfigContents: missing"}},
	)
	if err == nil || err.Error() != "b: invalid: kubeconfigContents: missing" {
		t.Error(err)
	}
}
