package join_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/adminclient"
	"github.com/fairlead/fairlead/bridge/internal/admin/join"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	token    = "flt_planted"
	registry = "registry.example.com/fairlead"
)

// fakeBridge has the account "existing" and the group "fleet".
type fakeBridge struct {
	adminclient.Client

	status    *adminv1.GetStatusResponse
	groupsErr error
	// settings and rbacValues are what a new agent inherits.
	settings, rbacValues string
}

func newFakeBridge() *fakeBridge {
	return &fakeBridge{status: &adminv1.GetStatusResponse{CaPin: "sha256:1a", AgentsAddress: "bridges.example.com:9091",
		AgentsRegistry: registry, Release: release.Current().Tag()}}
}

func (f *fakeBridge) GetStatus(context.Context,
	*adminv1.GetStatusRequest) (*adminv1.GetStatusResponse, error) {
	return f.status, nil
}

func (f *fakeBridge) ListAccounts(context.Context,
	*adminv1.ListAccountsRequest) (*adminv1.ListAccountsResponse, error) {
	return &adminv1.ListAccountsResponse{Accounts: []*adminv1.Account{{Name: "existing"}}}, nil
}

func (f *fakeBridge) ListGroups(context.Context,
	*adminv1.ListGroupsRequest) (*adminv1.ListGroupsResponse, error) {
	return &adminv1.ListGroupsResponse{Groups: []*adminv1.Group{{Name: "fleet"}}}, f.groupsErr
}

func (f *fakeBridge) CreateToken(context.Context,
	*adminv1.CreateTokenRequest) (*adminv1.CreateTokenResponse, error) {
	return &adminv1.CreateTokenResponse{Id: "123456789012", Token: token, InheritedSettings: f.settings,
		RbacValues: f.rbacValues}, nil
}

// newAgent returns an agent that causes no warning.
func newAgent() join.Agent {
	return join.Agent{Account: "prod-eu", Namespace: join.DefaultNamespace, RBACLevel: join.DefaultRBAC,
		ReadRoles: []string{"dev"}, WriteRoles: []string{"ops"}}
}

func (f *fakeBridge) enroll(t *testing.T, a join.Agent) *join.Installation {
	t.Helper()
	plan, err := join.Prepare(t.Context(), f, a)
	must.NoError(t, err)
	installation, err := plan.Enroll(t.Context(), f)
	must.NoError(t, err)
	return installation
}

func TestPrepare_RejectsInvalidValues(t *testing.T) {
	for field, changes := range map[string][]func(*join.Agent){
		"account": {
			func(a *join.Agent) { a.Account = "" },
			func(a *join.Agent) { a.Account = "a\nb" },
			func(a *join.Agent) { a.Account = "prod-*" },
			func(a *join.Agent) { a.Account = strings.Repeat("a", 254) },
		},
		"namespace": {func(a *join.Agent) { a.Namespace = "a;b" }},
		"rbac":      {func(a *join.Agent) { a.RBACLevel = "root" }},
		"address": {
			func(a *join.Agent) { a.BridgeAddress = ":9091" },
			func(a *join.Agent) { a.BridgeAddress = "bridge:grpc" },
			func(a *join.Agent) { a.BridgeAddress = "a'b:1" },
		},
		"ttl":               {func(a *join.Agent) { a.TokenTTL = -time.Hour }},
		"registry":          {func(a *join.Agent) { a.Registry = "example.com/$(id)" }},
		"image-pull-secret": {func(a *join.Agent) { a.ImagePullSecret = "me:hunter2" }},
		"label": {
			func(a *join.Agent) { a.Labels = map[string]string{"a b": "c"} },
			func(a *join.Agent) { a.Labels = map[string]string{"a": "\xff"} },
		},
		"read": {func(a *join.Agent) { a.ReadRoles = []string{"dev", " "} }},
		"write": {
			func(a *join.Agent) { a.WriteRoles = []string{"a\nEOF\nb"} },
			func(a *join.Agent) { a.WriteRoles = []string{"encrypted:k8s!n:a!k:b"} },
		},
	} {
		for _, change := range changes {
			a := newAgent()
			change(&a)
			_, err := join.Prepare(t.Context(), newFakeBridge(), a)
			var invalid *join.FieldError
			if !errors.As(err, &invalid) || invalid.Field != field || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%+v: got %v, want an error for %s", a, err, field)
			}
		}
	}
}

func TestPrepare_RejectsInvalidBridgeValues(t *testing.T) {
	for _, change := range []func(*adminv1.GetStatusResponse){
		func(s *adminv1.GetStatusResponse) { s.AgentsRegistry = "example.com/$(id)" },
		func(s *adminv1.GetStatusResponse) { s.AgentsAddress = "" },
		func(s *adminv1.GetStatusResponse) { s.CaPin = "" },
		func(s *adminv1.GetStatusResponse) { s.CaPin = "'$(id)'" },
	} {
		bridge := newFakeBridge()
		change(bridge.status)
		if _, err := join.Prepare(t.Context(), bridge, newAgent()); err == nil {
			t.Errorf("accepted %v", bridge.status)
		}
	}
}

func TestPrepare_UsesBridgeRelease(t *testing.T) {
	for _, test := range []struct{ release, version, want string }{
		{"9.1.0", "devel", "9.1.0"},
		{"9.1.0-dev.20260102150405-g0123456789ab", "", "9.1.0-dev.20260102150405-g0123456789ab"},
		{"9.1.0-rc.1", "devel", "9.1.0-rc.1"},
		{"", "v0.2.0", "0.2.0"},
		{"", "0.2.0", "0.2.0"},
		{"", "v0.0.0-20260101000000-0123456789ab", release.Current().Tag()},
		{"$(id)", "0123456789ab", release.Current().Tag()},
	} {
		bridge := newFakeBridge()
		bridge.status.Release, bridge.status.Version = test.release, test.version
		in := bridge.enroll(t, newAgent())
		if !strings.Contains(in.Manifest, "image: "+registry+"/fairlead-agent:"+test.want+"\n") ||
			!strings.Contains(in.Scripts[0].Text, "--version "+test.want+" ") {
			t.Errorf("%+v: got the image %s and the script\n%s", test, in.Image(), in.Scripts[0].Text)
		}
	}
}

func TestPrepare_Warns(t *testing.T) {
	for want, change := range map[string]func(*join.Agent, *fakeBridge){
		"every Spinnaker user can deploy": func(a *join.Agent, _ *fakeBridge) { a.ReadRoles, a.WriteRoles = nil, nil },
		"every Spinnaker user can view": func(a *join.Agent, _ *fakeBridge) {
			a.ReadRoles, a.WriteRoles, a.RBACLevel = nil, nil, "view"
		},
		"to restrict access, enable Fiat": func(a *join.Agent, b *fakeBridge) {
			a.ReadRoles, a.WriteRoles, b.status.FiatEnabled = nil, nil, new(false)
		},
		"Clouddriver does not use Fiat":     func(_ *join.Agent, b *fakeBridge) { b.status.FiatEnabled = new(false) },
		"no role can view":                  func(a *join.Agent, _ *fakeBridge) { a.ReadRoles = nil },
		"no role can deploy":                func(a *join.Agent, _ *fakeBridge) { a.WriteRoles = nil },
		`account "existing" already exists`: func(a *join.Agent, _ *fakeBridge) { a.Account = "Existing" },
		`group "fleet" already exists`:      func(a *join.Agent, _ *fakeBridge) { a.Account = "fleet" },
		"cannot check whether":              func(_ *join.Agent, b *fakeBridge) { b.groupsErr = errors.New("timeout") },
		"are not published":                 func(_ *join.Agent, b *fakeBridge) { b.status.AgentsRegistry = "" },
		"version 9.1.0 to match the bridge": func(_ *join.Agent, b *fakeBridge) { b.status.Release = "9.1.0" },
		`pull Secret "pull"`:                func(_ *join.Agent, b *fakeBridge) { b.status.AgentsImagePullSecret = "pull" },
		"resolves only in Spinnaker's cluster": func(_ *join.Agent, b *fakeBridge) {
			b.status.AgentsAddress = "grpc.spinnaker.svc:9091"
		},
	} {
		a, bridge := newAgent(), newFakeBridge()
		change(&a, bridge)
		if got := bridge.enroll(t, a).Warnings; len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want one warning with %q", got, want)
		}
	}
}

// An agent of 0.7.0 caches whole manifests without the setting.
func TestEnroll_StatesReducedRows(t *testing.T) {
	in := newFakeBridge().enroll(t, newAgent())
	for _, s := range append(in.Scripts, join.Script{Name: "manifest", Text: in.Manifest}) {
		if !strings.Contains(strings.ReplaceAll(s.Text, "=", ": "), "cacheFields: reduced") {
			t.Errorf("%s:\n%s", s.Name, s.Text)
		}
	}
}
