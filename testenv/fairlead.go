package testenv

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"connectrpc.com/connect"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv/internal/process"
	"github.com/fairlead/fairlead/testenv/testdb"
	"go.yaml.in/yaml/v3"
)

// bridgeComponent holds the settings that a bridge is started with.
type bridgeComponent struct {
	// polling selects polling mode.
	polling bool
	// fiat is nil unless authorization is enabled.
	fiat *Service
	// hasDeck enables the links from Deck to the console.
	hasDeck bool

	index                                         int
	name, dir, log, keyFile                       string
	agentPort, pluginPort, adminPort, metricsPort int
	database                                      *testdb.Config
	// optional final changes to the configuration
	configure func(config map[string]any)
	started   *future[Bridge] // set when the process is running
	ready     *future[Bridge] // set when the bridge is ready
}

func newBridgeComponent(name, dir, log string, database *testdb.Config) (*bridgeComponent, error) {
	ports, err := freePorts(4)
	if err != nil {
		return nil, err
	}
	return &bridgeComponent{
		name:        name,
		dir:         dir,
		log:         log,
		keyFile:     filepath.Join(dir, "key"),
		database:    database,
		started:     newFuture[Bridge](),
		ready:       newFuture[Bridge](),
		agentPort:   ports[0],
		pluginPort:  ports[1],
		adminPort:   ports[2],
		metricsPort: ports[3],
	}, nil
}

func (b *bridgeComponent) file(name string) string { return filepath.Join(b.dir, name) }

func (b *bridgeComponent) info() Bridge {
	return Bridge{
		Admin:            "http://" + loopback(b.adminPort),
		Agents:           loopback(b.agentPort),
		Plugin:           "http://" + loopback(b.pluginPort),
		Metrics:          "http://" + loopback(b.metricsPort) + "/metrics",
		PluginSecretFile: b.file("plugin-secret"),
		AdminTokenFile:   b.file("admin-token"),
		CAFile:           b.file("ca.pem"),
		Log:              b.log,
	}
}

// config returns fairlead-bridge.yml.
func (b *bridgeComponent) config() map[string]any {
	config := map[string]any{
		"name":     b.name,
		"keyFile":  b.keyFile,
		"database": map[string]any{"dsn": b.database.DSN(testdb.BridgeUser)},
		"agents":   map[string]any{"address": loopback(b.agentPort)},
		"peers":    map[string]any{"address": "127.0.0.1:0"},
		"plugin":   map[string]any{"address": loopback(b.pluginPort), "secretFile": b.file("plugin-secret")},
		"admin":    map[string]any{"address": loopback(b.adminPort), "tokenFile": b.file("admin-token")},
		"metrics":  map[string]any{"address": loopback(b.metricsPort)},
		"log":      map[string]any{"level": "info", "format": "text"},
	}
	if b.hasDeck {
		config["admin"].(map[string]any)["externalURL"] = b.info().Admin
	}
	if b.fiat != nil {
		config["fiat"] = map[string]any{"url": b.fiat.URL}
	}
	if b.polling {
		config["cache"] = map[string]any{"mode": "polling"}
	}
	return config
}

// install writes the configuration and the secrets that an installation would create, and returns the process spec.
func (b *bridgeComponent) install(program string) (process.Spec, error) {
	if err := os.MkdirAll(b.dir, 0o700); err != nil {
		return process.Spec{}, err
	}
	settings := b.config()
	if b.configure != nil {
		b.configure(settings)
	}
	config, err := yaml.Marshal(settings)
	if err != nil {
		return process.Spec{}, err
	}
	key, secret, token := make([]byte, 32), make([]byte, 32), make([]byte, 32)
	for _, random := range [][]byte{key, secret, token} {
		if _, err := rand.Read(random); err != nil {
			return process.Spec{}, err
		}
	}
	files := map[string]string{
		"fairlead-bridge.yml": string(config),
		"plugin-secret":       hex.EncodeToString(secret),
		"admin-token":         hex.EncodeToString(token),
	}
	if b.keyFile == b.file("key") {
		files["key"] = base64.StdEncoding.EncodeToString(key)
	}
	for name, content := range files {
		if err := os.WriteFile(b.file(name), []byte(content), 0o600); err != nil {
			return process.Spec{}, err
		}
	}
	return process.Spec{
		Name: b.name, Dir: b.dir, Log: b.log,
		Args:   []string{program, "--config", b.file("fairlead-bridge.yml")},
		Health: b.info().Admin + "/readyz",
	}, nil
}

// AdminClient returns a client for the bridge's admin API that uses the operator token. Over HTTPS it skips certificate
// verification, because the environment started the server itself.
func (b Bridge) AdminClient() (adminv1connect.AdminServiceClient, error) {
	token, err := os.ReadFile(b.AdminTokenFile)
	if err != nil {
		return nil, err
	}
	bearer := "Bearer " + strings.TrimSpace(string(token))
	authorize := connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
			request.Header().Set("Authorization", bearer)
			return next(ctx, request)
		}
	})
	client := http.DefaultClient
	if strings.HasPrefix(b.Admin, "https:") {
		client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	}
	return adminv1connect.NewAdminServiceClient(client, b.Admin, connect.WithInterceptors(authorize)), nil
}

// createEnrollmentToken returns the requested enrollment token and the CA pin. It also writes the CA certificate
// to bridge.CAFile.
func createEnrollmentToken(ctx context.Context, bridge Bridge,
	request *adminv1.CreateTokenRequest) (token, pin string, err error) {
	client, err := bridge.AdminClient()
	if err != nil {
		return "", "", err
	}
	resp, err := client.CreateToken(ctx, connect.NewRequest(request))
	if err != nil {
		return "", "", fmt.Errorf("bridge at %s: make an enrolment token: %w", bridge.Admin, err)
	}
	ca, err := fetchCA(ctx, bridge.Agents, resp.Msg.GetCaPin())
	if err != nil {
		return "", "", fmt.Errorf("bridge's endpoint for agents: %w", err)
	}
	return resp.Msg.GetToken(), resp.Msg.GetCaPin(), os.WriteFile(bridge.CAFile, ca, 0o644)
}

// fetchCA connects to a TLS endpoint and returns, as PEM, the certificate whose public key matches pin ("sha256:…").
func fetchCA(ctx context.Context, address, pin string) ([]byte, error) {
	var ca []byte
	dialer := &tls.Dialer{NetDialer: &net.Dialer{}, Config: &tls.Config{
		// VerifyConnection checks the pin instead, which was obtained out of band.
		InsecureSkipVerify: true,
		NextProtos:         []string{"h2"},
		VerifyConnection: func(state tls.ConnectionState) error {
			for _, certificate := range state.PeerCertificates {
				if sum := sha256.Sum256(certificate.RawSubjectPublicKeyInfo); "sha256:"+
					hex.EncodeToString(sum[:]) == pin {
					ca = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})
					return nil
				}
			}
			return errors.New("no certificate matches the pin " + pin)
		},
	}}
	connection, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return ca, connection.Close()
}

// agentComponent holds the settings that an agent is started with.
type agentComponent struct {
	name, dir, log    string
	port, metricsPort int
	bridgeAddress     string // HOST:PORT
	account           string
	permissions       Permissions
	// hasOneTimeToken makes the agent store its certificate, because it cannot enroll again.
	hasOneTimeToken bool
	configure       func(config map[string]any) // optional final changes to the configuration
}

func (a *agentComponent) file(name string) string { return filepath.Join(a.dir, name) }

func (a *agentComponent) adminURL() string { return "http://" + loopback(a.port) }

func (a *agentComponent) info(cluster string, pid int) Agent {
	return Agent{
		Cluster: cluster,
		Admin:   a.adminURL(),
		Metrics: "http://" + loopback(a.metricsPort) + "/metrics",
		Config:  a.file("armory-agent.yml"),
		PID:     pid,
		Log:     a.log,
	}
}

// config returns armory-agent.yml.
func (a *agentComponent) config(pin string) map[string]any {
	config := map[string]any{
		"clouddriver": map[string]any{
			"grpc": a.bridgeAddress, "insecure": false,
			"auth": map[string]any{"tokenFile": a.file("token")},
			"tls":  map[string]any{"pin": pin},
			// Reconnect quickly after a long bridge outage, instead of backing off for two minutes.
			"backoff": map[string]any{"maxDelay": int64(10 * time.Second)},
		},
		"kubernetes": map[string]any{"accounts": []any{
			a.permissions.applyTo(map[string]any{"name": a.account, "kubeconfigFile": a.file("kubeconfig")}),
		}},
		"server":     map[string]any{"host": "127.0.0.1", "port": a.port},
		"prometheus": map[string]any{"enabled": true, "port": a.metricsPort},
		"logging":    map[string]any{"level": "info", "format": "text"},
	}
	if a.hasOneTimeToken {
		auth := config["clouddriver"].(map[string]any)["auth"].(map[string]any)
		auth["certificateFile"] = a.file("certificate.pem")
	}
	if a.configure != nil {
		a.configure(config)
	}
	return config
}

// tokenRequest returns the request for the agent's enrollment token.
func (a *agentComponent) tokenRequest() *adminv1.CreateTokenRequest {
	accounts := a.accountNames()
	request := &adminv1.CreateTokenRequest{
		Accounts:    accounts,
		Description: fmt.Sprintf("test environment, %d accounts from %s on", len(accounts), accounts[0]),
	}
	if a.hasOneTimeToken {
		request.Uses = 1
		request.TtlSeconds = uint64(time.Hour.Seconds())
	}
	return request
}

// accountNames returns the names of the accounts in the configuration.
func (a *agentComponent) accountNames() []string {
	var names []string
	for _, account := range a.config("")["kubernetes"].(map[string]any)["accounts"].([]any) {
		names = append(names, account.(map[string]any)["name"].(string))
	}
	return names
}

// install writes the configuration, the enrollment token and the kubeconfig to the agent's directory, and returns the
// process spec.
func (a *agentComponent) install(program, token, pin string, kubeconfig []byte) (process.Spec, error) {
	if err := os.MkdirAll(a.dir, 0o700); err != nil {
		return process.Spec{}, err
	}
	config, err := yaml.Marshal(a.config(pin))
	if err != nil {
		return process.Spec{}, err
	}
	for name, content := range map[string][]byte{
		"armory-agent.yml": config, "token": []byte(token), "kubeconfig": kubeconfig,
	} {
		if err := os.WriteFile(a.file(name), content, 0o600); err != nil {
			return process.Spec{}, err
		}
	}
	return process.Spec{
		Name: a.name, Dir: a.dir, Log: a.log,
		Args:   []string{program, "--config", a.file("armory-agent.yml")},
		Health: a.adminURL() + "/readyz",
	}, nil
}
