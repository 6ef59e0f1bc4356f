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
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/proto/certfile"
	"github.com/fairlead/fairlead/proto/proof"
)

// Manager holds the certificates that the bridge presents to agents, plugins and other bridges, and the authenticators
// for those clients and for users.
type Manager struct {
	cfg     *config.Config
	keyring *identity.Keyring
	store   *store.Store
	tokens  *identity.TokenManager
	log     *slog.Logger
	// keyFileProblem is set while the key file lacks a key that encrypts data in the database. keyMonitor detects such
	// keys.
	keyFileProblem atomic.Pointer[KeyFileProblem]
	keyMonitor     identity.KeyFileMonitor
	// authority is nil until the CA is loaded. builtinAgentCert and builtinPluginCert return the server certificates
	// that the CA issues for the agent listener and the plugin listener.
	authority                           atomic.Pointer[identity.Authority]
	builtinAgentCert, builtinPluginCert atomic.Pointer[func() (*tls.Certificate, error)]

	// customAgentCert is the certificate in agents.tls.certFile. If it is nil, builtinAgentCert is used.
	customAgentCert    *certfile.Pair
	agentAuthenticator *identity.AgentAuthenticator
	userAuthenticator  *identity.OIDCAuthenticator
	ssoClient          *sso.Client
	// customPluginCert is the certificate in plugin.tls.certFile. If it is nil, builtinPluginCert is used.
	customPluginCert    *certfile.Pair
	pluginAuthenticator *identity.PluginAuthenticator
	// pluginClientCAs is nil if plugins must have a certificate from the built-in CA.
	pluginClientCAs *identity.ExternalCAs
}

// New returns a Manager and loads the files that cfg references.
func New(cfg *config.Config, key *identity.Keyring, s *store.Store, log *slog.Logger,
	metrics prometheus.Registerer) (*Manager, error) {
	t := &Manager{cfg: cfg, keyring: key, store: s, log: log, tokens: identity.NewTokenManager(s, log)}
	metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "fairlead",
		Subsystem: "bridge",
		Name:      "certificate_expiry_timestamp_seconds",
		Help:      "Earliest expiry time of the bridge's server certificates, or 0 if there is no certificate yet.",
	}, t.certificateExpiry))
	return t, t.loadFiles()
}

// Tokens returns the manager for the tokens of agents, plugins and users.
func (t *Manager) Tokens() *identity.TokenManager { return t.tokens }

// AgentAuthenticator returns the authenticator for agents.
func (t *Manager) AgentAuthenticator() *identity.AgentAuthenticator { return t.agentAuthenticator }

// PluginAuthenticator returns the authenticator for plugins that connect over a network.
func (t *Manager) PluginAuthenticator() *identity.PluginAuthenticator { return t.pluginAuthenticator }

// UserAuthenticator returns the authenticator for users' OIDC tokens, or nil if no issuers are configured.
func (t *Manager) UserAuthenticator() *identity.OIDCAuthenticator { return t.userAuthenticator }

// SSOClient returns the client of the identity provider that users log in with, or nil if single sign-on is disabled.
func (t *Manager) SSOClient() *sso.Client { return t.ssoClient }

func (t *Manager) loadFiles() (err error) {
	c, p := &t.cfg.Agents, &t.cfg.Plugin
	if t.customAgentCert, err = loadKeyPair("agents", c.TLS.CertFile, CertificateFiles(c.TLS)); err != nil {
		return err
	}
	if t.customPluginCert, err = loadKeyPair("plugin", p.TLS.CertFile, CertificateFiles(config.TLS{
		CertFile:        p.TLS.CertFile,
		KeyFile:         p.TLS.KeyFile,
		KeyPasswordFile: p.TLS.KeyPasswordFile,
		CAFile:          p.TLS.CAFile,
	})); err != nil {
		return err
	}
	t.agentAuthenticator = identity.NewAgentAuthenticator(identity.AgentAuthConfig{Tokens: t.tokens,
		Authority: t.authority.Load, Log: t.log})
	if err := t.LoadAgentRules(t.cfg); err != nil {
		return err
	}
	if t.pluginClientCAs, err = loadClientCAs("plugin", p.TLS.ClientCAFile, p.TLS.ClientCRLFile); err != nil {
		return err
	}
	t.pluginAuthenticator = &identity.PluginAuthenticator{Tokens: t.tokens, Authority: t.authority.Load,
		AllowedNames: p.TLS.ClientNames, ExternalCAs: t.pluginClientCAs}
	if len(t.cfg.Admin.OIDC) > 0 {
		if t.userAuthenticator, err = identity.NewOIDCAuthenticator(t.cfg.Admin.UserRules()); err != nil {
			return fmt.Errorf("admin.oidc%w", err)
		}
	}
	if t.ssoClient, err = t.cfg.Admin.NewSSOClient(); err != nil {
		return err
	}
	return nil
}

// LoadAgentRules applies the rules for agents' certificates and service account tokens in cfg, with the CAs of those
// certificates. After an error, the previous rules stay in use.
func (t *Manager) LoadAgentRules(cfg *config.Config) error {
	c := &cfg.Agents
	cas, err := loadClientCAs("agents", c.TLS.ClientCAFile, c.TLS.ClientCRLFile)
	if err != nil {
		return err
	}
	return t.agentAuthenticator.SetRules(cas, c.Certificates, c.ServiceAccounts)
}

// loadKeyPair loads the custom certificate of a configuration section. It returns nil if none is configured.
func loadKeyPair(section, certFile string, files certfile.Files) (*certfile.Pair, error) {
	if certFile == "" {
		return nil, nil
	}
	pair, err := certfile.Open(files)
	if err != nil {
		err = fmt.Errorf("%s.tls.certFile: %w", section, err)
	}
	return pair, err
}

// loadClientCAs loads the external client CAs of a configuration section. It returns nil if none are configured.
func loadClientCAs(section, casFile, crlFile string) (g *identity.ExternalCAs, err error) {
	if casFile == "" {
		return nil, nil
	}
	g = &identity.ExternalCAs{}
	if g.CAs, err = certfile.OpenPool(casFile); err != nil {
		return nil, fmt.Errorf("%s.tls.clientCaFile: %w", section, err)
	}
	if crlFile != "" {
		if g.Revocations, err = certfile.OpenRevocations(crlFile, g.CAs); err != nil {
			return nil, fmt.Errorf("%s.tls.clientCrlFile: %w", section, err)
		}
	}
	return g, nil
}

// CertificateFiles returns the certificate files that a TLS section of the configuration names.
func CertificateFiles(t config.TLS) certfile.Files {
	files := certfile.Files{Certificate: t.CertFile, Key: t.KeyFile, CA: t.CAFile}
	if t.KeyPasswordFile != "" {
		files.Password = func() ([]byte, error) {
			content, err := textfile.ReadSecret(t.KeyPasswordFile)
			return []byte(content), err
		}
	}
	return files
}

// Certificate returns the certificate that the bridge presents to agents.
func (t *Manager) Certificate() (*tls.Certificate, error) {
	if t.customAgentCert != nil {
		return t.customAgentCert.Get(), nil
	}
	if getCert := t.builtinAgentCert.Load(); getCert != nil {
		return (*getCert)()
	}
	return nil, errors.New("the bridge is still starting and has no certificate yet")
}

// PluginCertificate returns the certificate that the bridge presents to plugins that connect over a network.
func (t *Manager) PluginCertificate() (*tls.Certificate, error) {
	if t.customPluginCert != nil {
		return t.customPluginCert.Get(), nil
	}
	if getCert := t.builtinPluginCert.Load(); getCert != nil {
		return (*getCert)()
	}
	return nil, errors.New("the bridge is still starting and has no certificate yet")
}

// IssuePluginCertificate issues a client certificate for a plugin. It also returns the CA certificates that the plugin
// must trust, starting with the CA that is in use.
func (t *Manager) IssuePluginCertificate(ctx context.Context, csr []byte, ttl time.Duration,
	description string) (id string, certificate []byte, cas [][]byte, err error) {
	// Reload first, because a rotation assumes that the active CA has issued every certificate since its activation.
	if err := t.reloadAuthority(ctx); err != nil {
		return "", nil, nil, fmt.Errorf("%w: %w", identity.ErrUnavailable, err)
	}
	issued, err := t.pluginAuthenticator.IssueCertificate(ctx, csr, ttl, description)
	if err != nil {
		return "", nil, nil, err
	}
	serverCert, err := t.PluginCertificate()
	if err != nil {
		return "", nil, nil, fmt.Errorf("%w: %w", identity.ErrUnavailable, err)
	}
	root, selfSigned := chainRoot(serverCert)
	if root == nil || !selfSigned && t.cfg.Plugin.TLS.CAFile == "" {
		return "", nil, nil,
			errors.New("plugin.tls.certFile does not include the CA certificate that the plugin must trust; set plugin.tls.caFile")
	}
	cas = [][]byte{root.Raw}
	if t.customPluginCert == nil {
		for _, standby := range t.authority.Load().StandbyCertificates() {
			cas = append(cas, standby.Raw)
		}
	}
	return issued.ID, issued.Certificate, cas, nil
}

// InStreamCertificateGetter returns a getter for the certificate with which the bridge proves its identity to an agent
// inside
// the gRPC stream. That is needed when a proxy terminates TLS or TLS is disabled. Otherwise the TLS handshake
// authenticates the bridge, and InStreamCertificateGetter returns nil.
func (t *Manager) InStreamCertificateGetter() func() (*tls.Certificate, error) {
	if !t.cfg.Agents.Plaintext && !t.cfg.Agents.Proxied {
		return nil
	}
	return t.Certificate
}

// SetAuthority sets the CA and replaces the built-in server certificates.
func (t *Manager) SetAuthority(authority *identity.Authority) {
	host, err := os.Hostname()
	if err != nil {
		t.log.Warn("cannot determine the hostname; omitting it from the certificate", "error", err)
	}
	names := t.cfg.Agents.TLSNames
	if ownHost, _, err := net.SplitHostPort(t.cfg.Agents.DirectAddress); err == nil && ownHost != "" {
		names = append(slices.Clone(names), ownHost)
	}
	getCert := authority.ServerCertificate(identity.ServerNames(host, names))
	t.builtinAgentCert.Store(&getCert)
	forPlugin := authority.ServerCertificate(identity.ServerNames(host,
		append(append([]string(nil), t.cfg.Agents.TLSNames...), t.cfg.Plugin.TLS.Names...)))
	t.builtinPluginCert.Store(&forPlugin)
	t.authority.Store(authority)
}

// chainRoot returns the last certificate of a chain, and reports whether it is self-signed. A self-signed root stays
// the same when the rest of the chain is renewed.
func chainRoot(serverCert *tls.Certificate) (*x509.Certificate, bool) {
	root, err := x509.ParseCertificate(serverCert.Certificate[len(serverCert.Certificate)-1])
	return root, err == nil && bytes.Equal(root.RawIssuer, root.RawSubject)
}

// Pin returns the fingerprint with which agents verify the bridges. It is computed from the last certificate in the
// chain. Pin returns "" if the CA is not loaded yet, or if a custom certificate's chain has no CA certificate to pin.
func (t *Manager) Pin() string {
	if t.customAgentCert != nil {
		if root, selfSigned := chainRoot(t.customAgentCert.Get()); root != nil &&
			(selfSigned || t.cfg.Agents.TLS.CAFile != "") {
			return proof.Pin(root)
		}
		return ""
	}
	authority := t.authority.Load()
	if authority == nil {
		return ""
	}
	// Agents that join during a rotation also pin the CAs that an activation or a rollback switches to.
	pins := authority.Pin()
	for _, standby := range authority.StandbyCertificates() {
		pins += "," + proof.Pin(standby)
	}
	return pins
}

// PresentedPin returns the pin of the certificate that agents see when they connect. It returns "" if a proxy
// terminates TLS or TLS is disabled.
func (t *Manager) PresentedPin() string {
	if t.cfg.Agents.Plaintext || t.cfg.Agents.Proxied {
		return ""
	}
	active, _, _ := strings.Cut(t.Pin(), ",")
	return active
}

func (t *Manager) certificateExpiry() float64 {
	c, err := t.Certificate()
	if err != nil || c.Leaf == nil {
		return 0
	}
	expiry := c.Leaf.NotAfter.Unix()
	if t.customPluginCert != nil {
		if leaf := t.customPluginCert.Get().Leaf; leaf != nil {
			expiry = min(expiry, leaf.NotAfter.Unix())
		}
	}
	return float64(expiry)
}

// CertificateNames returns the hosts for which the agent-facing certificate is valid, or nil if the bridge presents no
// certificate.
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

// AgentsAddress returns the address to which agents connect, or "" if the configuration does not determine it.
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

// Problems describes problems with the configured certificate files.
func (t *Manager) Problems() (list []error) {
	for _, p := range []struct {
		section string
		pair    *certfile.Pair
	}{{"agents", t.customAgentCert}, {"plugin", t.customPluginCert}} {
		if p.pair == nil {
			continue
		}
		if err := p.pair.Problem(); err != nil {
			list = append(list, fmt.Errorf(
				"cannot reload %s.tls.certFile and keyFile, so the previous certificate is still in use: %w",
				p.section, err))
		}
	}
	clientCAs := map[string]*identity.ExternalCAs{"agents": t.agentAuthenticator.ExternalCAs(),
		"plugin": t.pluginClientCAs}
	for _, section := range []string{"agents", "plugin"} {
		if g := clientCAs[section]; g != nil {
			for _, problem := range g.Problems(section+".tls.clientCaFile", section+".tls.clientCrlFile") {
				list = append(list, errors.New(problem))
			}
		}
	}
	return list
}
