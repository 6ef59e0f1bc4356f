package statusapi

import (
	"context"
	"errors"
	"testing"

	"connectrpc.com/connect"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// fakeLoadingLister is an AccountLister whose accounts never finish loading.
type fakeLoadingLister struct{}

func (fakeLoadingLister) ListAccounts(context.Context,
	*connect.Request[adminv1.ListAccountsRequest]) (*connect.Response[adminv1.ListAccountsResponse], error) {
	return nil, connect.NewError(connect.CodeUnavailable, errors.New("accounts are not loaded yet"))
}

func TestListAccounts_KeepsReasonForFailedList(t *testing.T) {
	got := (&StatusHandler{AccountLister: fakeLoadingLister{}}).listAccounts(t.Context())
	if got.Error != "accounts are not loaded yet" {
		t.Errorf("got the reason %q", got.Error)
	}
}
