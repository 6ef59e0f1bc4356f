package bridge

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/prometheus/common/expfmt"

	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/doctor"
	"github.com/fairlead/fairlead/bridge/internal/maintenance/support"
	"github.com/fairlead/fairlead/bridge/internal/session"
	"github.com/fairlead/fairlead/bridge/internal/store"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/logs"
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
	seen := b.plugin.Calling()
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
	for _, a := range b.turnedAway() {
		p.Agents = append(p.Agents, doctor.Agent{
			Name:     a.GetAgent(),
			Version:  a.GetVersion(),
			Outdated: a.GetOutdated(),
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
	if c, err := b.trust.certificate(); err == nil && c.Leaf != nil {
		what := "the bridge"
		if b.trust.given != nil {
			what = fmt.Sprintf("agents.tls.certFile (%s)", b.cfg.Agents.TLS.CertFile)
		}
		p.Certificates = append(p.Certificates, doctor.Certificate{What: what, Leaf: c.Leaf})
	}
	if address := b.trust.agentsAddress(); address != "" {
		p.Dial = &doctor.Dial{Address: address, Pin: b.trust.shownPin()}
	}
	findings := doctor.Examine(ctx, p)
	if fault := b.trust.keyFileFault.Load(); fault != nil {
		findings = append([]doctor.Finding{*fault}, findings...)
	}
	return findings
}

// Examine looks for known faults with the configuration alone, for a bridge that does not start. The findings begin
// with what keeps it from starting.
func Examine(ctx context.Context, cfg *config.Config, profiles []doctor.Profile) []doctor.Finding {
	p := &doctor.Patient{Config: cfg, Version: Version(), Profiles: profiles, Now: time.Now()}
	if _, err := cfg.Database.Password(); err != nil {
		return append([]doctor.Finding{{
			Check: "database-password",
			Level: doctor.Fault,
			Text:  err.Error(),
			Fix:   "mount the Secret with the password at that path, and make it readable by the bridge's user",
		}}, doctor.Examine(ctx, p)...)
	}
	opened, err := store.Open(store.Options{DSN: cfg.Database.DSN, Password: cfg.Database.Password, MaxConnections: 1})
	if err != nil {
		found := doctor.Finding{Check: "database-dsn", Level: doctor.Fault, Text: err.Error(),
			Fix: "set database.dsn in the format user@tcp(host:3306)/database"}
		if errors.Is(err, store.ErrAuthorities) {
			found.Check = "database-ca"
			found.Fix = "mount the database's CA bundle, in PEM format, at the path in database.caFile (see docs/install.md#mysql)"
		}
		return append([]doctor.Finding{found}, doctor.Examine(ctx, p)...)
	}
	defer func() { _ = opened.Close() }()
	p.Database, p.Address = opened, opened.Address()
	p.AccountsHeader = storedAccountsHeader(ctx, cfg, opened, profiles)
	if file := cfg.Agents.TLS.CertFile; file != "" {
		p.Certificates = append(p.Certificates, givenCertificate(cfg))
	}
	return append(keyFindings(ctx, cfg, opened), doctor.Examine(ctx, p)...)
}

// maximumFile bounds one file of a support bundle.
const maximumFile = 8 << 20

// support makes what helps somebody else to understand this bridge, without secrets. It tells what it cannot.
func (b *Bridge) support(ctx context.Context) []*adminv1.SupportFile {
	redactor := support.NewRedactor(b.secrets()...)
	var files []*adminv1.SupportFile
	add := func(name string, content []byte, err error) {
		if err != nil {
			content = fmt.Appendf(nil, "failed to collect: %v\n", err)
		}
		content = redactor.Redact(content)
		files = append(files, &adminv1.SupportFile{Name: name, Content: content[:min(len(content), maximumFile)]})
	}
	asJSON := func(name string, value any, err error) {
		var content []byte
		if err == nil {
			content, err = json.MarshalIndent(value, "", "  ")
		}
		add(name, content, err)
	}
	info, _ := debug.ReadBuildInfo()
	add("build.txt", fmt.Appendf(nil, "bridge %s, %s, started %s, %d goroutines\n%s", b.version, runtime.Version(),
		b.started.UTC().Format(time.RFC3339), runtime.NumGoroutine(), info), nil)
	settings := map[string]any{}
	for _, s := range b.cfg.Settings() {
		settings[s.Path] = s.Value
	}
	asJSON("configuration.json", settings, nil)
	add("log.txt", logs.Of(b.log).Tail(), nil)
	text, err := b.metricsText()
	add("metrics.txt", text, err)
	var stacks bytes.Buffer
	err = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
	add("goroutines.txt", stacks.Bytes(), err)
	bridges, err := b.store.Bridges(ctx)
	asJSON("bridges.json", bridges, err)
	operations, err := b.store.Operations(ctx, store.OperationFilter{Limit: 500})
	asJSON("operations.json", operations, err)
	audit, err := b.store.Audits(ctx, store.AuditFilter{Limit: 200})
	asJSON("audit.json", audit, err)
	examination, err := b.store.Examine(ctx)
	asJSON("database.json", examination, err)
	return files
}

// secrets are the contents of the files that hold some.
func (b *Bridge) secrets() (list []string) {
	for _, file := range []string{b.cfg.KeyFile, b.cfg.Database.PasswordFile, b.cfg.Plugin.SecretFile,
		b.cfg.Admin.TokenFile, b.cfg.Agents.TLS.KeyPasswordFile, b.cfg.Agents.TLS.KeyFile,
		b.cfg.Plugin.TLS.KeyPasswordFile, b.cfg.Plugin.TLS.KeyFile} {
		if file == "" {
			continue
		}
		if content, err := os.ReadFile(file); err == nil {
			// A file may hold several, one a line.
			list = append(append(list, string(content)), strings.Fields(string(content))...)
		}
	}
	return append(list, config.Password(b.cfg.Database.DSN))
}

func (b *Bridge) metricsText() ([]byte, error) {
	families, err := b.metrics.Gather()
	var text bytes.Buffer
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(&text, f); err != nil {
			return nil, err
		}
	}
	return text.Bytes(), err
}
