// Package trust holds the certificates that a bridge presents and the authenticators for its clients. It keeps them in
// sync with the CA and the encryption keys that all bridges share through the database.
//
// New reads only files. The CA is unavailable until SetAuthority is called; after that, it is only ever replaced.
package trust

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/proto/certfile"
	"github.com/fairlead/fairlead/proto/proof"
)

// Manager is who the bridge is for agents, plugins and other bridges, and by what it knows them and people.
type Manager struct {
	cfg    *config.Config
	key    *identity.Key
	store  *store.Store
	tokens *identity.Tokens
	log    *slog.Logger
	// keyFileFault is nil unless keyMonitor found a missing key.
	keyFileFault atomic.Pointer[KeyFileFault]
	keyMonitor   identity.KeyFileMonitor
	// authority is nil until it has been read. own and ownForPlugin are the certificates that it makes for this bridge:
	// for agents, and for a plugin that calls over a network.
	authority         atomic.Pointer[identity.Authority]
	own, ownForPlugin atomic.Pointer[func() (*tls.Certificate, error)]

	// given is the certificate of agents.tls.certFile; nil: own makes one.
	given  *certfile.Pair
	agents *identity.Agents
	people *identity.Issuers
	// pluginGiven is the certificate of plugin.tls.certFile; plugins knows plugins by theirs.
	pluginGiven *certfile.Pair
	plugins     *identity.Plugins
	// clients are the certificates of agents and plugins that the bridges did not give, by the section of the
	// configuration; nil: none are taken.
	clients map[string]*identity.Given
}

// New reads what the configuration names.
func New(cfg *config.Config, key *identity.Key, s *store.Store, log *slog.Logger,
	metrics prometheus.Registerer) (*Manager, error) {
	t := &Manager{cfg: cfg, key: key, store: s, log: log, tokens: identity.NewTokens(s, log)}
	metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "certificate_expiry_timestamp_seconds",
		Help:      "Expiry time of the certificate that the bridge presents to agents, or 0 if there is no certificate yet.",
	}, t.certificateExpiry))
	return t, t.read()
}

// Tokens returns the tokens of agents, plugins and users.
func (t *Manager) Tokens() *identity.Tokens { return t.tokens }

// Agents returns the authenticator for agents.
func (t *Manager) Agents() *identity.Agents { return t.agents }

// Plugins returns the authenticator for plugins that connect over a network.
func (t *Manager) Plugins() *identity.Plugins { return t.plugins }

// UserIssuers returns the OIDC issuers for users, or nil if none are configured.
func (t *Manager) UserIssuers() *identity.Issuers { return t.people }

func (t *Manager) read() (err error) {
	c, p := &t.cfg.Agents, &t.cfg.Plugin
	if t.given, err = openPair("agents", c.TLS.CertFile, CertificateFiles(c.TLS)); err != nil {
		return err
	}
	if t.pluginGiven, err = openPair("plugin", p.TLS.CertFile, CertificateFiles(config.TLS{
		CertFile:        p.TLS.CertFile,
		KeyFile:         p.TLS.KeyFile,
		KeyPasswordFile: p.TLS.KeyPasswordFile,
		CAFile:          p.TLS.CAFile,
	})); err != nil {
		return err
	}
	t.clients = map[string]*identity.Given{}
	agents := identity.AgentsConfig{
		Tokens:       t.tokens,
		Authority:    t.authority.Load,
		Certificates: c.Certificates,
		Log:          t.log,
	}
	if agents.Given, err = t.openClients("agents", c.TLS.ClientCAFile, c.TLS.ClientCRLFile); err != nil {
		return err
	}
	t.plugins = &identity.Plugins{Tokens: t.tokens, Authority: t.authority.Load, Names: p.TLS.ClientNames}
	if t.plugins.Given, err = t.openClients("plugin", p.TLS.ClientCAFile, p.TLS.ClientCRLFile); err != nil {
		return err
	}
	if len(c.ServiceAccounts) > 0 {
		if agents.ServiceAccounts, err = identity.NewIssuers(c.ServiceAccounts); err != nil {
			return fmt.Errorf("agents.serviceAccounts%w", err)
		}
	}
	if len(t.cfg.Admin.OIDC) > 0 {
		if t.people, err = identity.NewIssuers(t.cfg.Admin.OIDC); err != nil {
			return fmt.Errorf("admin.oidc%w", err)
		}
	}
	t.agents = identity.NewAgents(agents)
	return nil
}

// openPair reads the given certificate of a section; nil: none is given.
func openPair(section, certFile string, files certfile.Files) (*certfile.Pair, error) {
	if certFile == "" {
		return nil, nil
	}
	pair, err := certfile.Open(files)
	if err != nil {
		err = fmt.Errorf("%s.tls.certFile: %w", section, err)
	}
	return pair, err
}

// openClients reads whose client certificates a section believes that the bridges did not give; nil: nobody's.
func (t *Manager) openClients(section, casFile, listsFile string) (g *identity.Given, err error) {
	if casFile == "" {
		return nil, nil
	}
	g = &identity.Given{}
	if g.CAs, err = certfile.OpenPool(casFile); err != nil {
		return nil, fmt.Errorf("%s.tls.clientCaFile: %w", section, err)
	}
	if listsFile != "" {
		if g.Revoked, err = certfile.OpenRevocations(listsFile, g.CAs); err != nil {
			return nil, fmt.Errorf("%s.tls.clientCrlFile: %w", section, err)
		}
	}
	t.clients[section] = g
	return g, nil
}

// CertificateFiles returns the certificate files that a TLS section of the configuration names.
func CertificateFiles(t config.TLS) certfile.Files {
	files := certfile.Files{Certificate: t.CertFile, Key: t.KeyFile, CA: t.CAFile}
	if t.KeyPasswordFile != "" {
		files.Password = func() ([]byte, error) {
			content, err := textfile.Secret(t.KeyPasswordFile)
			return []byte(content), err
		}
	}
	return files
}

// Certificate is what agents see of the bridge.
func (t *Manager) Certificate() (*tls.Certificate, error) {
	if t.given != nil {
		return t.given.Get(), nil
	}
	if own := t.own.Load(); own != nil {
		return (*own)()
	}
	return nil, errors.New("the bridge is still starting and has no certificate yet")
}

// PluginCertificate is what a plugin sees that calls over a network.
func (t *Manager) PluginCertificate() (*tls.Certificate, error) {
	if t.pluginGiven != nil {
		return t.pluginGiven.Get(), nil
	}
	if own := t.ownForPlugin.Load(); own != nil {
		return (*own)()
	}
	return nil, errors.New("the bridge is still starting and has no certificate yet")
}

// IssueForPlugin makes a certificate for a plugin, and tells whom it has to trust.
func (t *Manager) IssueForPlugin(ctx context.Context, csr []byte, life time.Duration, description string) (id string,
	certificate, ca []byte, err error) {
	made, err := t.plugins.Issue(ctx, csr, life, description)
	if err != nil {
		return "", nil, nil, err
	}
	shown, err := t.PluginCertificate()
	if err != nil {
		return "", nil, nil, fmt.Errorf("%w: %w", identity.ErrUnavailable, err)
	}
	top, lasts := authorityOf(shown)
	if top == nil || !lasts && t.cfg.Plugin.TLS.CAFile == "" {
		return "", nil, nil,
			errors.New("plugin.tls.certFile does not include the CA certificate that the plugin must trust; set plugin.tls.caFile")
	}
	return made.ID, made.Certificate, top.Raw, nil
}

// Prover is what the bridge proves itself with inside the stream; nil where TLS does that.
func (t *Manager) Prover() func() (*tls.Certificate, error) {
	if !t.cfg.Agents.Plaintext && !t.cfg.Agents.Proxied {
		return nil
	}
	return t.Certificate
}

// SetAuthority takes the authority that was read.
func (t *Manager) SetAuthority(authority *identity.Authority) {
	host, err := os.Hostname()
	if err != nil {
		t.log.Warn("cannot determine the hostname; omitting it from the certificate", "error", err)
	}
	names := t.cfg.Agents.TLSNames
	if alone, _, err := net.SplitHostPort(t.cfg.Agents.Own); err == nil && alone != "" {
		names = append(slices.Clone(names), alone)
	}
	own := authority.Certificate(identity.ServerNames(host, names))
	t.own.Store(&own)
	forPlugin := authority.Certificate(identity.ServerNames(host,
		append(append([]string(nil), t.cfg.Agents.TLSNames...), t.cfg.Plugin.TLS.Names...)))
	t.ownForPlugin.Store(&forPlugin)
	t.authority.Store(authority)
}

// authorityOf is the last certificate of a chain, if it is one that stays when the others are renewed: it vouches for
// itself.
func authorityOf(shown *tls.Certificate) (*x509.Certificate, bool) {
	top, err := x509.ParseCertificate(shown.Certificate[len(shown.Certificate)-1])
	return top, err == nil && bytes.Equal(top.RawIssuer, top.RawSubject)
}

// Pin is what agents know the bridges by: the last certificate of the chain that they are shown; "": none of it would
// last.
func (t *Manager) Pin() string {
	if t.given != nil {
		if top, lasts := authorityOf(t.given.Get()); top != nil && (lasts || t.cfg.Agents.TLS.CAFile != "") {
			return proof.Pin(top)
		}
		return ""
	}
	authority := t.authority.Load()
	if authority == nil {
		return ""
	}
	if next := authority.NextPin(); next != "" {
		return authority.Pin() + "," + next // who joins now knows both
	}
	return authority.Pin()
}

// PresentedPin is the pin of what agents find where they dial; "" where something else ends TLS, or nothing has it.
func (t *Manager) PresentedPin() string {
	if t.cfg.Agents.Plaintext || t.cfg.Agents.Proxied {
		return ""
	}
	return t.Pin()
}

func (t *Manager) certificateExpiry() float64 {
	c, err := t.Certificate()
	if err != nil || c.Leaf == nil {
		return 0
	}
	return float64(c.Leaf.NotAfter.Unix())
}

// CertificateNames are the hosts by which agents may dial; nil: the bridge shows them no certificate.
func (t *Manager) CertificateNames() []string {
	c, err := t.Certificate()
	if err != nil || c.Leaf == nil || t.cfg.Agents.Plaintext {
		return nil
	}
	names := slices.Clone(c.Leaf.DNSNames)
	for _, ip := range c.Leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// AgentsAddress is where agents dial, as far as the configuration tells.
func (t *Manager) AgentsAddress() string {
	if t.cfg.Agents.Advertise != "" || len(t.cfg.Agents.TLSNames) == 0 {
		return t.cfg.Agents.Advertise
	}
	_, port, err := net.SplitHostPort(t.cfg.Agents.Address)
	if err != nil {
		return ""
	}
	return net.JoinHostPort(t.cfg.Agents.TLSNames[0], port)
}

// Problems says what is wrong with given files.
func (t *Manager) Problems() (list []string) {
	for _, p := range []struct {
		section, whose string
		pair           *certfile.Pair
	}{{"agents", "agents", t.given}, {"plugin", "plugins", t.pluginGiven}} {
		if p.pair == nil {
			continue
		}
		if err := p.pair.Problem(); err != nil {
			list = append(list, fmt.Sprintf(
				"cannot reload %s.tls.certFile and keyFile, so the previous certificate is still in use: %v", p.section, err))
		}
		if left := time.Until(p.pair.Get().Leaf.NotAfter); left < 72*time.Hour {
			list = append(list, fmt.Sprintf("the certificate in %s.tls.certFile expires in %s, after which %s cannot connect",
				p.section, left.Round(time.Minute), p.whose))
		}
	}
	for _, section := range []string{"agents", "plugin"} {
		if g := t.clients[section]; g != nil {
			list = append(list, g.Problems(section+".tls.clientCaFile", section+".tls.clientCrlFile")...)
		}
	}
	return list
}

// Rotate seals everything that is stored encrypted with the newest key.
func (t *Manager) Rotate(ctx context.Context) (id string, sealed int, err error) {
	return identity.Rotate(ctx, t.store, t.key)
}
