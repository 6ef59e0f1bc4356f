package bridge

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/doctor"
	"github.com/fairlead/fairlead/bridge/internal/session"
)

// diagnose looks for known faults from where this bridge is.
func (b *Bridge) diagnose(ctx context.Context) []doctor.Finding {
	p := &doctor.Patient{
		Config:   b.cfg,
		Database: b.store,
		Address:  b.store.Address(),
		Backlog:  new(b.cache.Oldest()),
		Version:  b.version,
		Now:      time.Now(),
		Agents:   []doctor.Agent{},
		Groups:   b.checkGroups(ctx),
	}
	p.AccountsHeader = b.accountsHeader()
	seen := b.pluginCallers.Calling()
	p.Plugin = &doctor.Plugin{
		Version: seen.Version,
		Calling: seen.Now,
		Since:   b.started,
		Network: b.cfg.Plugin.MutualTLS,
	}
	if seen.Ever {
		p.Plugin.Last = seen.Since
	}
	for _, s := range b.sessions.Sessions() {
		p.Agents = append(p.Agents, doctor.Agent{
			Name:     s.Agent.GetName(),
			Version:  s.Agent.GetVersion(),
			Outdated: session.Outdated(s.Agent, b.version),
		})
	}
	for _, a := range b.sessions.TurnedAway() {
		p.Agents = append(p.Agents, doctor.Agent{
			Name:     a.Agent.GetName(),
			Version:  a.Agent.GetVersion(),
			Outdated: a.Reason,
			Refused:  true,
		})
	}
	p.Accounts = map[string]string{}
	known, _, _ := b.registry.List()
	for _, a := range known {
		if a.Connected() {
			p.Accounts[a.Declared.GetName()] = a.Facts.GetProblem()
		} else {
			p.Unserved = append(p.Unserved, a.Declared.GetName())
		}
	}
	if c, err := b.trust.Certificate(); err == nil && c.Leaf != nil {
		what := "the bridge"
		if b.cfg.Agents.TLS.CertFile != "" {
			what = fmt.Sprintf("agents.tls.certFile (%s)", b.cfg.Agents.TLS.CertFile)
		}
		p.Certificates = append(p.Certificates, doctor.Certificate{What: what, Leaf: c.Leaf})
	}
	if address := b.trust.AgentsAddress(); address != "" {
		p.Dial = &doctor.Dial{Address: address, Pin: b.trust.PresentedPin()}
	}
	findings := doctor.Examine(ctx, p)
	if fault := b.trust.KeyFileFault(); fault != nil {
		keyFile := doctor.Finding{Check: "key-file", Level: doctor.Fault, Text: fault.Text, Fix: fault.Fix}
		findings = append([]doctor.Finding{keyFile}, findings...)
	}
	return findings
}
