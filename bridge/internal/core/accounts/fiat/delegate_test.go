package fiat

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// fakeRoutes fakes both routes to Fiat, and records their use.
type fakeRoutes struct {
	directStatus int
	result       store.RoleSync
	createdAt    time.Time
	calls        []string
}

func (f *fakeRoutes) RoundTrip(r *http.Request) (*http.Response, error) {
	f.calls = append(f.calls, r.Method)
	return &http.Response{StatusCode: f.directStatus, Body: io.NopCloser(strings.NewReader("[]"))}, nil
}

func (f *fakeRoutes) CreateRoleSync(context.Context, string) error {
	f.calls, f.createdAt = append(f.calls, "create"), time.Now()
	return nil
}

func (f *fakeRoutes) FindRoleSync(context.Context, string) (store.RoleSync, error) {
	f.result.Age = time.Since(f.createdAt)
	return f.result, nil
}

func (f *fakeRoutes) DeleteRoleSync(context.Context, string) error {
	f.calls = append(f.calls, "delete")
	return nil
}

func TestSyncer_DelegatesOnlyIfFiatRejectsBridge(t *testing.T) {
	const delegated = "GET create delete"
	for name, c := range map[string]struct {
		directStatus int
		result       store.RoleSync
		calls, err   string
	}{
		"direct":       {200, store.RoleSync{}, "GET POST", "<nil>"},
		"delegated":    {400, store.RoleSync{State: store.RoleSyncFinished}, delegated, "<nil>"},
		"failed":       {400, store.RoleSync{State: store.RoleSyncFinished, Problem: "503"}, delegated, "503"},
		"plugin stops": {400, store.RoleSync{State: store.RoleSyncRunning}, delegated, "has stopped"},
		"older plugin": {400, store.RoleSync{State: store.RoleSyncPending}, delegated + " POST", "/roles/sync"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeRoutes{directStatus: c.directStatus, result: c.result}
			s := New(Options{URL: "http://fiat.invalid", Delegations: f})
			s.client.Transport = f
			err := s.runSync(t.Context())
			if strings.Join(f.calls, " ") != c.calls || !strings.Contains(fmt.Sprint(err), c.err) {
				t.Errorf("%s: got %q and %v, want %q and %q", name, f.calls, err, c.calls, c.err)
			}
		})
	}
}
