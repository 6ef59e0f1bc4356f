package armory_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/dynamicapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/armory"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
)

// fakeClouddriver has no accounts, and counts lookups.
type fakeClouddriver struct {
	dynamicapi.StoredKubeconfigs
	armory.Database

	lookups int
}

func (*fakeClouddriver) OriginOf(context.Context, string) (string, error) { return "", nil }

func (c *fakeClouddriver) GetAccount(context.Context, string) (*scan.Account, error) {
	c.lookups++
	return nil, nil
}

type discardAuditStore struct{ admin.AuditStore }

func (discardAuditStore) AddAuditEntry(context.Context, store.AuditEntry) error { return nil }

// Each stored account can hold a kubeconfig of a megabyte, so unauthorized or repeated reads must be avoided.
func TestCopyAccounts_ReadsOnlyAuthorizedAccounts(t *testing.T) {
	list := func(n int, name string) string {
		entries := make([]string, n)
		for i := range entries {
			entries[i] = fmt.Sprintf(`{"name":%q,"state":"ACTIVE"}`, strings.ReplaceAll(name, "#", fmt.Sprint(i)))
		}
		return "[" + strings.Join(entries, ",") + "]"
	}
	for _, c := range []struct {
		name, method, path, body string
		code, wantLookups        int
	}{
		{"authorized accounts", http.MethodPost, "/armory/accounts", list(3, "team-a-#"), http.StatusNotFound, 3},
		{"one account repeated", http.MethodPost, "/armory/accounts", list(1000, "team-a-x"), http.StatusNotFound, 1},
		{"unauthorized accounts", http.MethodPost, "/armory/accounts", list(3, "team-b-#"), http.StatusForbidden, 0},
		{"too many", http.MethodPost, "/armory/accounts", list(1001, "team-a-#"), http.StatusBadRequest, 0},
		{"too many to change", http.MethodPatch, "/armory/accounts", list(1001, "team-a-#"), http.StatusBadRequest, 0},
		{"too many to create", http.MethodPost, "/v1/accounts", list(1001, "team-a-#"), http.StatusBadRequest, 0},
		{"too many to delete", http.MethodDelete, "/armory/accounts", "[" + strings.Repeat(`"a",`, 1000) + `"a"]`,
			http.StatusBadRequest, 0},
	} {
		fake := &fakeClouddriver{}
		log := slog.New(slog.DiscardHandler)
		audit := admin.NewAuditor(discardAuditStore{}, "bridge-0", log)
		mux := http.NewServeMux()
		dynamicAPI := &dynamicapi.DynamicAccountsHandler{Kubeconfigs: fake, Audit: audit}
		scaleAgent := &armory.API{Database: fake, DynamicHandler: dynamicAPI, GetClouddriverAccount: fake.GetAccount,
			GetAccountOrigin: fake.OriginOf, Audit: audit}
		admin.MountRoutes(mux, audit, append(dynamicAPI.Routes(), scaleAgent.Routes()...))
		caller := admin.Caller{Identity: identity.Identity{Name: "ada", Role: identity.RoleAccountManager,
			Patterns: []string{"team-a-*"}}}
		request := httptest.NewRequest(c.method, c.path, strings.NewReader(c.body))
		recorder := httptest.NewRecorder()
		mux.ServeHTTP(recorder, request.WithContext(admin.WithCaller(t.Context(), caller)))
		if recorder.Code != c.code || fake.lookups != c.wantLookups {
			t.Errorf("%s: %d %.200s, %d lookups; want %d and %d", c.name, recorder.Code, recorder.Body,
				fake.lookups, c.code, c.wantLookups)
		}
	}
}
