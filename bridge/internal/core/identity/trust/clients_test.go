package trust

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/certfile"
)

func TestAssessAgent_ReadyOnlyWithEvidence(t *testing.T) {
	activated := time.Unix(1000, 0)
	activate := stepTarget{pin: "new", builtinPins: []string{"old", "new"}}
	retire, custom := activate, activate
	retire.presentedSince = activated
	custom.hasCustomCertificate, custom.customPin = true, "custom"
	for name, c := range map[string]struct {
		target      stepTarget
		description string
		connectedAt time.Time
		want        ClientState
	}{
		"both pins":                    {activate, `{"trustedPins":["old","new"]}`, activated, Ready},
		"previous pin":                 {activate, `{"trustedPins":["old"]}`, activated, NotReady},
		"mistyped pin":                 {activate, `{"trustedPins":["typo"]}`, activated, NotReady},
		"no verification":              {activate, `{"trustedPins":["*"]}`, activated, Ready},
		"no report":                    {activate, `{}`, activated, Unverified},
		"invalid description":          {activate, `{`, activated, Unverified},
		"no report, older session":     {retire, `{}`, activated.Add(-time.Second), Unverified},
		"no report, newer session":     {retire, `{}`, activated.Add(time.Second), Ready},
		"bridge that never reloads":    {retire, ``, activated.Add(time.Second), Unverified},
		"pin removed in newer session": {retire, `{"trustedPins":["old"]}`, activated.Add(time.Second), NotReady},
		"custom CA":                    {custom, `{"trustedPins":["old","custom"]}`, activated, Ready},
		"custom CA, no report":         {custom, `{}`, activated, Ready},
		"custom CA on another bridge":  {custom, `{"trustedPins":["old"]}`, activated, NotReady},
	} {
		agent := store.Agent{DescriptionJSON: c.description, ConnectedAt: c.connectedAt.UnixMilli()}
		if got, reason := c.target.assessAgent(agent); got != c.want {
			t.Errorf("%s: state %d (%s), want %d", name, got, reason, c.want)
		}
	}
}

func TestAssessPlugins_NeverAssumesTheCAFile(t *testing.T) {
	tokens := []store.Token{
		{ID: "before", Role: "plugin", CreatedAt: 1},
		{ID: "after", Role: "plugin", CreatedAt: 3},
		{ID: "revoked", Role: "plugin", CreatedAt: 1, RevokedAt: 2},
		{ID: "agent", CreatedAt: 1},
	}
	externalCAs := &identity.ExternalCAs{}
	for name, c := range map[string]struct {
		manager *Manager
		step    identity.RotationStep
		want    []ClientState
	}{
		"activate": {&Manager{}, identity.StepReplace, []ClientState{Unverified, Unverified}},
		"retire":   {&Manager{}, identity.StepFinish, []ClientState{NotReady, Ready}},
		"custom certificate": {&Manager{customPluginCert: &certfile.Pair{}}, identity.StepReplace,
			[]ClientState{Ready, Ready}},
		"external client CA": {&Manager{pluginClientCAs: externalCAs}, identity.StepReplace,
			[]ClientState{Unverified, Unverified, Unverified}},
	} {
		var got []ClientState
		for _, client := range c.manager.assessPlugins(tokens, c.step, time.UnixMilli(2)) {
			got = append(got, client.State)
		}
		if fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: states %v, want %v", name, got, c.want)
		}
	}
}

func TestCheckClients_NamesTheNarrowestOverride(t *testing.T) {
	ready, unverified := Client{Name: "a", State: Ready}, Client{Name: "b", State: Unverified}
	notReady := Client{Name: "c", State: NotReady}
	for name, c := range map[string]struct {
		clients   []Client
		step      identity.RotationStep
		overrides Overrides
		want      string
	}{
		"ready":               {[]Client{ready}, identity.StepReplace, Overrides{}, ""},
		"unverified":          {[]Client{unverified}, identity.StepFinish, Overrides{}, "--allow-unverified"},
		"unverified, allowed": {[]Client{unverified}, identity.StepReplace, Overrides{AllowUnverified: true}, ""},
		"not ready, allowed":  {[]Client{notReady}, identity.StepReplace, Overrides{AllowUnverified: true}, "--force"},
		"forced":              {[]Client{notReady, unverified}, identity.StepReplace, Overrides{Force: true}, ""},
		"rollback, lockout":   {[]Client{unverified}, identity.StepRollback, Overrides{}, ""},
		"rollback, not ready": {[]Client{notReady}, identity.StepRollback, Overrides{}, "--force"},
		"large fleet":         {make([]Client, maxNamedClients+7), identity.StepReplace, Overrides{}, "and 7 more"},
	} {
		err := checkClients(c.clients, c.step, "new", c.overrides)
		if c.want == "" && err != nil ||
			c.want != "" && (!errors.Is(err, identity.ErrCARotationBlocked) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: error %v, want %q", name, err, c.want)
		}
	}
}
