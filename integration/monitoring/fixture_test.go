package monitoring_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"database/sql"
	"encoding/pem"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // the driver
	"go.yaml.in/yaml/v3"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

// The second agent has one account with its kubeconfig in Vault and one with its kubeconfig in a file.
const (
	vaultAccount = "vaulted"
	fileAccount  = "filed"
)

// groupName is a group with accounts of both agents.
const groupName = "everywhere"

// fixture is an environment of real components for fault injection: a Clouddriver, a database, a bridge, a cluster, a
// Vault, and two agents that reach the bridge through a proxy that can drop connections.
type fixture struct {
	*testenv.Env

	t              *testing.T
	vault          *testenv.VaultServer
	network        *faultnet.Proxy
	tlsDir         string // directory of the bridge's external certificate
	ca             *authority
	savedAPIServer string    // the real API server address while the kubeconfig has another one
	lockConn       *sql.Conn // the connection that holds a table lock
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	s := &fixture{t: t, vault: testenv.Vault(t), network: faultnet.Start(t), tlsDir: t.TempDir(), ca: newAuthority(t)}
	s.issueCertificate(90 * 24 * time.Hour)
	s.Env = testenv.UpForTest(t, testenv.Options{AgentsPerCluster: 2, ConfigureBridge: s.configureBridge,
		ConfigureAgent: s.configureAgent, Populate: s.createCredentials,
		Orca: true}) // A group without Orca is a problem.
	return s
}

// configureBridge sets short intervals and a low application limit.
func (s *fixture) configureBridge(config map[string]any) {
	agents := section(config, "agents")
	s.network.SetTargets(agents["address"].(string))
	tls := section(config, "agents", "tls")
	tls["certFile"], tls["keyFile"], tls["caFile"] = filepath.Join(s.tlsDir, "tls.crt"), filepath.Join(s.tlsDir,
		"tls.key"),
		filepath.Join(s.tlsDir, "ca.crt")
	section(config, "metrics")["agents"] = "1s"
	section(config, "cache")["checkInterval"] = "2s"
	section(config, "cache")["maximumApplications"] = maxApplications
	section(config, "operations")["agentWaitTimeout"] = "250ms"
	section(config, "accounts")["groups"] = []any{map[string]any{"name": groupName, "accounts": []any{"demo*",
		fileAccount},
		"skipDisconnected": true, "readinessTimeout": "0s"}}
}

func (s *fixture) configureAgent(config map[string]any) {
	section(config, "clouddriver")["grpc"] = s.network.Address()
	// Only the second agent, identified by its directory, gets these accounts.
	if !strings.Contains(section(config, "clouddriver", "auth")["tokenFile"].(string), "agent-1") {
		return
	}
	config["secrets"] = map[string]any{"refreshSeconds": 2,
		"vault": map[string]any{"enabled": true, "authMethod": "TOKEN", "url": s.vault.TLSURL,
			"tokenFile": s.vault.TokenFile, "noProxy": true, "tls": map[string]any{"cacertFile": s.vault.CAFile}}}
	section(config, "kubernetes")["accounts"] = []any{
		map[string]any{"name": vaultAccount, "kubeconfigFile": "encryptedFile:vault!e:secret!p:clusters/demo!k:kubeconfig"},
		map[string]any{"name": fileAccount, "kubeconfigFile": filepath.Join(s.tlsDir, fileAccount)},
	}
}

// createCredentials creates the kubeconfigs of the second agent's accounts.
func (s *fixture) createCredentials(ctx context.Context, admin string) error {
	for _, account := range []string{vaultAccount, fileAccount} {
		kubeconfig, err := testenv.ServiceAccountKubeconfig(ctx, admin, account)
		if err != nil {
			return err
		}
		if account == fileAccount {
			if err := os.WriteFile(filepath.Join(s.tlsDir, fileAccount), kubeconfig, 0o600); err != nil {
				return err
			}
			continue
		}
		if _, err := s.vault.Call(ctx, http.MethodPost, "secret/data/clusters/demo",
			map[string]any{"data": map[string]any{"kubeconfig": string(kubeconfig)}}); err != nil {
			return err
		}
	}
	return nil
}

func (s *fixture) kube() kubernetes.Interface {
	s.t.Helper()
	k, err := s.Env.Kube(0)
	must.NoError(s.t, err)
	return k
}

func (s *fixture) application(app string) *scenario.Application {
	s.t.Helper()
	st := &scenario.Application{REST: s.REST(), Kube: s.kube(), Account: s.Clusters[0].Account, App: app,
		Namespace: "shop-" +
			app}
	must.NoError(s.t, st.EnsureNamespace(s.t.Context()))
	return st
}

func (s *fixture) database() *sql.DB {
	s.t.Helper()
	db, err := sql.Open("mysql", s.MySQL.DSN)
	must.NoError(s.t, err)
	s.t.Cleanup(func() { _ = db.Close() })
	return db
}

// updateAgentConfig changes the second agent's configuration, which the agent reloads at run time.
func (s *fixture) updateAgentConfig(change func(config map[string]any)) {
	s.t.Helper()
	file := s.Agents[1].Config
	content, err := os.ReadFile(file)
	must.NoError(s.t, err)
	var config map[string]any
	must.NoError(s.t, yaml.Unmarshal(content, &config))
	change(config)
	content, err = yaml.Marshal(config)
	must.NoError(s.t, err)
	must.NoError(s.t, os.WriteFile(file+".part", content, 0o600))
	must.NoError(s.t, os.Rename(file+".part", file))
}

// authority is the CA of the bridge's certificate.
type authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "Site CA"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(365 * 24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must.NoError(t, err)
	certificate, err := x509.ParseCertificate(der)
	must.NoError(t, err)
	return &authority{certificate, key}
}

// issueCertificate gives the bridge a certificate that is valid for ttl.
func (s *fixture) issueCertificate(ttl time.Duration) {
	s.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.NoError(s.t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()),
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(ttl),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, s.ca.certificate, key.Public(), s.ca.key)
	must.NoError(s.t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must.NoError(s.t, err)
	for name, block := range map[string]*pem.Block{"tls.crt": {Type: "CERTIFICATE", Bytes: der},
		"tls.key": {Type: "PRIVATE KEY", Bytes: private},
		"ca.crt":  {Type: "CERTIFICATE", Bytes: s.ca.certificate.Raw}} {
		file := filepath.Join(s.tlsDir, name)
		must.NoError(s.t, os.WriteFile(file+".part", pem.EncodeToMemory(block), 0o600))
		must.NoError(s.t, os.Rename(file+".part", file))
	}
}

// section returns a section of a configuration, and creates the section if it is missing.
func section(config map[string]any, path ...string) map[string]any {
	for _, name := range path {
		inner, ok := config[name].(map[string]any)
		if !ok {
			inner = map[string]any{}
			config[name] = inner
		}
		config = inner
	}
	return config
}

// kill sends SIGKILL to a process.
func kill(pid int) error { return syscall.Kill(pid, syscall.SIGKILL) }

func containsAny(text string, parts ...string) bool {
	for _, p := range parts {
		if strings.Contains(text, p) {
			return true
		}
	}
	return false
}
