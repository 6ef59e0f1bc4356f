package statusapi

import (
	"context"
	"errors"
	"iter"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
)

// fakeLoadingObserver is an AccountObserver whose accounts never finish loading.
type fakeLoadingObserver struct{}

func (fakeLoadingObserver) ObserveAccounts(context.Context) (iter.Seq[accounthealth.Observation], error) {
	return nil, connect.NewError(connect.CodeUnavailable, errors.New("accounts are not loaded yet"))
}

func TestListAccounts_KeepsReasonForFailedList(t *testing.T) {
	got := (&StatusHandler{Accounts: fakeLoadingObserver{}}).listAccounts(t.Context())
	if got.Error != "accounts are not loaded yet" {
		t.Errorf("got the reason %q", got.Error)
	}
}
