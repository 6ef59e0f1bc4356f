package deckapi

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeFleet has one account for each state. Only the role "ops" can read the account "vault", which is disconnected.
type fakeFleet struct{ call.Accounts }

func (fakeFleet) IsComplete() bool { return true }

func (fakeFleet) List() (all []call.Account, complete bool) {
	for _, name := range []string{"eu-current", "eu-degraded", "eu-offline", "eu-paused", "syncing"} {
		all = append(all, call.Account{Declaration: &linkv1.Account{Name: name}})
	}
	ops := &linkv1.Roles{Roles: []string{"ops"}}
	return append(all, call.Account{Declaration: &linkv1.Account{Name: "vault",
		Permissions: map[string]*linkv1.Roles{"READ": ops, "WRITE": ops}}}), true
}

func (fakeFleet) Get(name string) (accounts.Account, bool) {
	connected := []string{"bridge"}
	account, found := map[string]accounts.Account{
		"eu-current": {OtherBridges: connected, Facts: &linkv1.Facts{PendingKinds: &linkv1.PendingKinds{}}},
		"eu-paused":  {OtherBridges: connected}, "syncing": {OtherBridges: connected}, "vault": {},
		"eu-degraded": {OtherBridges: connected, Facts: &linkv1.Facts{Problem: "connection refused"}},
		"eu-offline":  {DeclaringAgent: "agent-1", LastSeen: time.Unix(60, 0)},
	}[name]
	return account, found
}

func (fakeFleet) PossiblyStaleNames() sets.Set[string] {
	return sets.New("eu-paused", "vault", "eu-degraded", "eu-offline", "eu-current", "syncing")
}

func (fakeFleet) PausedAccounts() map[string]time.Time {
	return map[string]time.Time{"eu-paused": time.Unix(120, 0)}
}

// FindStageRollout returns a rollout whose only member has the name of the stage.
func (fakeFleet) FindStageRollout(_ context.Context, _, executionID, stageID string) (*rolloutstatus.Status, error) {
	if executionID != "custom_id" {
		return nil, errors.New("cannot connect to db.internal")
	}
	return &rolloutstatus.Status{ID: "r1", Application: "shop", Members: []rollout.Member{{Name: stageID}}}, nil
}

func listMissed(context.Context) (MissedResources, error) {
	members := []string{"eu-offline", "eu-paused", "former"}
	missed := MissedResources{
		"world": {{Key: "1"}: {"cart", "api", members}},
		"eu":    {{Key: "1"}: {"billing", "ledger", members}, {Key: "2"}: {"", "manual", members}},
	}
	for _, name := range []string{"a", "b", "c", "d"} {
		missed["eu"][syncer.ObjectVersion{Key: name}] = MissedResource{"cart", name, members}
	}
	return missed, nil
}

func TestViews_ShowOnlyWhatUserCanRead(t *testing.T) {
	views := &Views{
		Groups: &registry.Directory{Accounts: fakeFleet{}, Specs: func() []groupspec.Spec {
			return []groupspec.Spec{{Name: "eu", Accounts: []string{"eu-*"}}, {Name: "world", Accounts: []string{"*"}}}
		}},
		Rollouts: fakeFleet{}, Accounts: fakeFleet{}, ListMissed: listMissed,
		RolloutURL: (&config.Admin{ExternalURL: "https://example.com/"}).RolloutURL,
		FindFreeze: func(name string) (freeze store.Freeze, found bool) {
			if found = name == "eu" || name == "world"; found {
				freeze = store.Freeze{Actor: "admin", Reason: "holiday", ExpiresAt: 1000}
			}
			return freeze, found
		},
	}
	const fiat, stage = clouddriverv1.UserAccess_SOURCE_FIAT, "fairlead-rollout_custom_id_"
	users := map[string]*clouddriverv1.UserAccess{
		"dev": {Source: fiat, Roles: []string{"dev"}}, "ops": {Source: fiat, Roles: []string{"ops"}},
		"admin": {Source: fiat, Admin: true}, "no-fiat": {Source: clouddriverv1.UserAccess_SOURCE_ACCOUNTS_HEADER},
	}
	// A key is USER/ACCOUNT/APPLICATION/VIEW. A text that starts with "!" must be absent.
	for path, texts := range map[string]string{
		"dev/eu/shop/fairlead-accounts": "!world !vault !eu-current !behind syncing,staleCode:KindsPending " +
			"eu-degraded,staleCode:Degraded} staleCode:Paused,staleSince:1970-01-01T00:02:00Z " +
			"staleCode:Disconnected,staleSince:1970-01-01T00:01:00Z,agent:agent-1 " +
			"account:eu,frozenUntil:1970-01-01T00:00:01Z,frozenBy:admin,freezeReason:holiday",
		"dev/eu/CART/fairlead-accounts": "!world !api !ledger !manual !former " +
			"group:eu,accounts:[eu-offline,eu-paused],resources:[a,b,c],omittedResources:1",
		"ops/eu/cart/fairlead-accounts":        "group:world resources:[api]",
		"dev/eu//fairlead-accounts":            "!behind",
		"ops/eu/shop/fairlead-accounts":        "account:world vault,staleCode:Disconnected",
		"dev/eu/shop/fairlead-members":         "name:eu,members:[eu-current, !world",
		"ops/eu/shop/fairlead-members":         "name:world,members: vault]",
		"unknown/eu/shop/fairlead-accounts":    "Unreachable !eu-",
		"dev/eu/shop/fairlead-group":           "waves: eu-current eu-paused",
		"dev/world/shop/fairlead-group":        "Forbidden !vault",
		"dev/eu-current/shop/fairlead-group":   "GroupNotFound",
		"dev/eu/SHOP/" + stage + "eu-current":  "account:eu-current https://example.com/console/rollouts/r1",
		"dev/eu/other/" + stage + "eu-current": "RolloutNotFound !r1",
		"dev/eu/shop/" + stage + "vault":       "Forbidden !vault",
		"ops/eu/shop/" + stage + "vault":       "account:vault",
		"ops/eu/shop/" + stage + "removed":     "Forbidden",
		"admin/eu/shop/" + stage + "removed":   "account:removed",
		"no-fiat/eu/shop/" + stage + "removed": "account:removed",
		"dev/eu/shop/fairlead-rollout_e_s":     "DatabaseUnavailable !db.internal",
		"dev/eu/shop/fairlead-rollout":         "Unsupported",
	} {
		parts := strings.Split(path, "/")
		view := views.Get(t.Context(),
			&request{Access: users[parts[0]], Account: parts[1], Application: parts[2], View: parts[3]})
		got := strings.NewReplacer(" ", "", "\n", "", `"`, "").Replace(protojson.Format(view))
		for text := range strings.FieldsSeq(texts) {
			if part, isAbsent := strings.CutPrefix(text, "!"); strings.Contains(got, part) == isAbsent {
				t.Errorf("%s: got %s, want %s", path, got, text)
			}
		}
	}
	views.ListMissed = func(context.Context) (MissedResources, error) { return nil, context.DeadlineExceeded }
	view := views.Get(t.Context(), &request{Access: users["dev"], View: "fairlead-accounts"}).GetAccounts()
	if !view.GetBehindUnknown() || len(view.GetNotices()) == 0 {
		t.Errorf("without a database, got %v", view)
	}
}
