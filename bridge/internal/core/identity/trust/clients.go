package trust

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

// This file determines whether a step of a CA rotation would lock out agents or plugins.

// ClientState is the readiness of a client for a rotation step.
type ClientState int

// The states of a client, worst first.
const (
	// NotReady means that the client does not trust the CA that the step leaves active.
	NotReady ClientState = iota
	// Unverified means that the bridges cannot determine whether the client trusts that CA.
	Unverified
	// Ready means that the client trusts that CA, or does not depend on the built-in CA.
	Ready
)

// Client is an agent, or a plugin that connects over the network.
type Client struct {
	Name     string
	Accounts []string
	State    ClientState
	Reason   string
}

// Overrides selects the clients that do not block a rotation step.
type Overrides struct {
	// AllowUnverified ignores Unverified clients. Force ignores all clients.
	AllowUnverified, Force bool
}

// stepTarget describes the CA that a rotation step leaves active.
type stepTarget struct {
	pin string
	// presentedSince is when all bridges started to present the CA. It is zero if the CA is not active yet.
	presentedSince time.Time
	// hasCustomCertificate is true if this bridge presents agents.tls.certFile. customPin is the pin of that
	// certificate's CA, if it is known.
	hasCustomCertificate bool
	customPin            string
	builtinPins          []string
}

func (t *Manager) newStepTarget(a *identity.Authority, step identity.RotationStep) stepTarget {
	target := stepTarget{builtinPins: append(a.PreviousPins(), a.Pin(), a.NextPin())}
	switch step {
	case identity.StepReplace:
		target.pin = a.NextPin()
	case identity.StepRollback:
		target.pin = a.RollbackPin()
	default:
		target.pin, target.presentedSince = a.Pin(), a.ActivatedAt().Add(identity.CAPropagationDelay)
	}
	if t.customAgentCert != nil {
		target.hasCustomCertificate, target.customPin = true, t.Pin()
	}
	return target
}

// reportedPins returns the pins of the CAs that an agent trusts, or nil if they are unknown.
func reportedPins(agent store.Agent) []string {
	var description linkv1.Agent
	if (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(agent.DescriptionJSON),
		&description) != nil {
		return nil
	}
	return description.GetTrustedPins()
}

// assessAgent returns the state of a connected agent, and the reason.
func (target stepTarget) assessAgent(agent store.Agent) (ClientState, string) {
	pins := reportedPins(agent)
	// An agent that pins only built-in CAs is connected to a bridge that has no custom certificate.
	needsBuiltinCA := !slices.Contains(pins, target.customPin) &&
		slices.ContainsFunc(pins, func(pin string) bool { return slices.Contains(target.builtinPins, pin) })
	switch {
	case slices.Contains(pins, target.pin):
		return Ready, "trusts the CA"
	case slices.Contains(pins, proof.AnyPin):
		return Ready, "does not verify bridges"
	case target.hasCustomCertificate && !needsBuiltinCA:
		return Ready, "verifies the certificate in agents.tls.certFile"
	case len(pins) > 0:
		return NotReady, "does not have the pin"
	// Bridges that store no description are too old to reload the CA, so they may still present the previous CA.
	case !target.presentedSince.IsZero() && agent.DescriptionJSON != "" &&
		time.UnixMilli(agent.ConnectedAt).After(target.presentedSince):
		return Ready, "connected after the CA was activated"
	}
	return Unverified, fmt.Sprintf("does not report its CAs (version %s)", truncate.Text(agent.Version, 64))
}

// assessAgents returns the state of each connected agent, and of the last agent of each account that no connected agent
// serves. declaringAgents maps every account to its last agent.
func (target stepTarget) assessAgents(connected []store.Agent, declaringAgents map[string]string) (list []Client) {
	served := map[string]bool{}
	for _, agent := range connected {
		client := Client{Name: "agent " + agent.Name, Accounts: agent.Accounts}
		client.State, client.Reason = target.assessAgent(agent)
		list = append(list, client)
		for _, account := range agent.Accounts {
			served[account] = true
		}
	}
	if target.hasCustomCertificate {
		return list
	}
	accountsByAgent := map[string][]string{}
	for _, account := range slices.Sorted(maps.Keys(declaringAgents)) {
		if agent := declaringAgents[account]; !served[account] {
			accountsByAgent[agent] = append(accountsByAgent[agent], account)
		}
	}
	// What a disconnected agent last reported proves nothing, because its configuration may have changed since.
	for agent, accounts := range accountsByAgent {
		list = append(list, Client{"agent " + agent, accounts, Unverified, "is disconnected"})
	}
	return list
}

// Clients returns the readiness of the clients of all bridges for a rotation step, worst first. It reads the database
// instead of the directory's cache, so it fails instead of returning an outdated result.
func (t *Manager) Clients(ctx context.Context, a *identity.Authority, step identity.RotationStep) ([]Client, error) {
	bridges, err := t.store.Bridges(ctx)
	if err != nil {
		return nil, err
	}
	agents, err := t.store.ConnectedAgents(ctx)
	if err != nil {
		return nil, err
	}
	agents = slices.DeleteFunc(agents, func(agent store.Agent) bool {
		return !slices.ContainsFunc(bridges, func(b store.Bridge) bool {
			return b.Name == agent.BridgeName && b.IsAlive()
		})
	})
	declaringAgents, err := t.store.DeclaringAgents(ctx)
	if err != nil {
		return nil, err
	}
	tokens, err := t.store.Tokens(ctx)
	if err != nil {
		return nil, err
	}
	list := append(t.newStepTarget(a, step).assessAgents(agents, declaringAgents),
		t.assessPlugins(tokens, step, a.ActivatedAt())...)
	slices.SortFunc(list, func(a, b Client) int {
		return cmp.Or(cmp.Compare(a.State, b.State), cmp.Compare(a.Name, b.Name), slices.Compare(a.Accounts,
			b.Accounts))
	})
	return list, nil
}

// assessPlugins returns the state of the plugins that connect over the network. Plugins do not report their CAs.
func (t *Manager) assessPlugins(tokens []store.Token, step identity.RotationStep, activatedAt time.Time) []Client {
	const unknownCAFile = "its caFile must contain the CA, which the bridges cannot check"
	var list []Client
	for _, token := range tokens {
		ended := token.RevokedAt != 0 || token.ExpiresAt != 0 && token.RemainingMillis <= 0
		if !identity.IsPluginRole(token.Role) || ended {
			continue
		}
		client := Client{Name: fmt.Sprintf("plugin certificate %s (%s)", token.ID, token.Description)}
		switch {
		// Plugin certificates last a year by default and are not renewed automatically.
		case step == identity.StepFinish && time.UnixMilli(token.CreatedAt).Before(activatedAt):
			client.State = NotReady
			client.Reason = `was issued by the previous CA; create a new certificate with ` +
				`"fairlead plugin certificate", then run "fairlead token revoke ` + token.ID + `"`
		case step == identity.StepFinish:
			client.State, client.Reason = Ready, "was issued by the active CA"
		case t.customPluginCert != nil:
			client.State, client.Reason = Ready, "verifies the certificate in plugin.tls.certFile"
		default:
			client.State, client.Reason = Unverified, unknownCAFile
		}
		list = append(list, client)
	}
	if t.pluginClientCAs != nil && t.customPluginCert == nil && step != identity.StepFinish {
		list = append(list, Client{Name: "plugin with a custom certificate", State: Unverified, Reason: unknownCAFile})
	}
	return list
}

// maxNamedClients is how many clients an error lists.
const maxNamedClients = 20

// checkClients returns an error that names the clients that block a rotation step, or nil if there are none.
func checkClients(clients []Client, step identity.RotationStep, pin string, overrides Overrides) error {
	// A rollback repairs a lockout, in which the agents are disconnected. It must therefore not wait for them.
	allowUnverified := overrides.AllowUnverified || step == identity.StepRollback
	blocking := slices.DeleteFunc(slices.Clone(clients), func(c Client) bool {
		return overrides.Force || c.State == Ready || c.State == Unverified && allowUnverified
	})
	if len(blocking) == 0 {
		return nil
	}
	var lines strings.Builder
	for _, c := range blocking[:min(len(blocking), maxNamedClients)] {
		lines.WriteString("\n  " + c.Name)
		if len(c.Accounts) > 0 {
			lines.WriteString(" (" + truncate.Text(strings.Join(c.Accounts, ", "), 200) + ")")
		}
		lines.WriteString(": " + c.Reason)
	}
	if more := len(blocking) - maxNamedClients; more > 0 {
		fmt.Fprintf(&lines, "\n  and %d more; run \"fairlead ca show\" for the full list", more)
	}
	override := "If you have checked these clients yourself, add --allow-unverified"
	if slices.ContainsFunc(blocking, func(c Client) bool { return c.State == NotReady }) {
		override = "To lock out these clients, add --force"
	}
	return fmt.Errorf("%w: this step could lock out the following clients, so nothing was changed:%s\n"+
		"Add the pin %s to clouddriver.tls.pin on each agent, and wait until it is connected. %s",
		identity.ErrCARotationBlocked, lines.String(), pin, override)
}
