package operationsapi

import (
	"context"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// fakeFreezes records calls. The real implementation is tested with a database.
type fakeFreezes struct {
	list    []store.Freeze
	deleted []string
}

func (f *fakeFreezes) Lookup(string) (store.Freeze, bool)               { return store.Freeze{}, false }
func (f *fakeFreezes) List(context.Context) ([]store.Freeze, error)     { return f.list, nil }
func (f *fakeFreezes) Put(_ context.Context, list []store.Freeze) error { f.list = list; return nil }
func (f *fakeFreezes) Delete(_ context.Context, patterns []string) error {
	f.deleted = patterns
	return nil
}

func TestFreezeAccounts_ValidatesAndRecordsActor(t *testing.T) {
	fake := &fakeFreezes{}
	f := &FreezeHandler{Freezes: fake}
	ctx := admin.WithCaller(t.Context(),
		admin.Caller{Identity: identity.Identity{Name: "ada", Role: identity.RoleOperator}})
	soon := timestamppb.New(time.Now().Add(time.Hour))
	past, far := &timestamppb.Timestamp{Seconds: 1_577_836_800}, &timestamppb.Timestamp{Seconds: 2_934_208_800}
	a, many := []string{"a"}, strings.Fields(strings.Repeat("a ", 101))
	for want, r := range map[string]*adminv1.FreezeAccountsRequest{
		"at least one pattern is required":                          {Until: soon, Reason: "r"},
		`pattern "prod/*" must not contain`:                         {Patterns: []string{"prod/*"}, Until: soon, Reason: "r"},
		"254 bytes, maximum 253":                                    {Patterns: []string{strings.Repeat("a", 254)}, Until: soon, Reason: "r"},
		"too many patterns (101, limit 100)":                        {Patterns: many, Until: soon, Reason: "r"},
		"reason is required":                                        {Patterns: a, Until: soon, Reason: " \n"},
		"reason must be a single line":                              {Patterns: a, Until: soon, Reason: "x\x1b[31m\ny"},
		"reason is too long (501 characters":                        {Patterns: a, Until: soon, Reason: strings.Repeat("ä", 501)},
		"until: invalid value 1970-01-01T00:00:00Z: must be within": {Patterns: a, Reason: "r"},
		"until: invalid value 2020-01-01T00:00:00Z: must be within": {Patterns: a, Reason: "r", Until: past},
		"until: invalid value 2062-12-24T18:00:00Z: must be within": {Patterns: a, Reason: "r", Until: far},
	} {
		if _, err := f.FreezeAccounts(ctx, connect.NewRequest(r)); connect.CodeOf(err) != connect.CodeInvalidArgument ||
			!strings.Contains(err.Error(), want) || fake.list != nil {
			t.Errorf("%v, want %q", err, want)
		}
	}
	valid := &adminv1.FreezeAccountsRequest{Patterns: []string{"prod-*", "a"}, Until: soon, Reason: " Größe: 100% <b> "}
	if _, err := f.FreezeAccounts(ctx, connect.NewRequest(valid)); err != nil || len(fake.list) != 2 ||
		fake.list[0].Actor != "ada" || fake.list[1].Reason != "Größe: 100% <b>" ||
		fake.list[1].ExpiresAt != soon.AsTime().UnixMilli() {
		t.Errorf("%+v, %v", fake.list, err)
	}
	for want, patterns := range map[string][]string{
		`pattern "prod-eu" is not frozen; nothing was changed. The pattern is covered by the freeze on "prod-*"`: {"a", "prod-eu"},
		`pattern "test" is not frozen; nothing was changed. Run "fairlead freeze list" to see active freezes`:    {"test"},
	} {
		if _, err := f.UnfreezeAccounts(ctx, connect.NewRequest(
			&adminv1.UnfreezeAccountsRequest{Patterns: patterns})); connect.CodeOf(err) != connect.CodeNotFound ||
			!strings.Contains(err.Error(), want) || fake.deleted != nil {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if _, err := f.UnfreezeAccounts(ctx, connect.NewRequest(
		&adminv1.UnfreezeAccountsRequest{Patterns: []string{"prod-*"}})); err != nil || len(fake.deleted) != 1 {
		t.Errorf("%v, %v", fake.deleted, err)
	}
}
