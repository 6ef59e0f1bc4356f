package agent

import (
	"crypto/rand"
	"encoding/hex"
	"log/slog"
	"os"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/agent/internal/session"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newAgentInfo returns the description that identifies this process to the bridge.
func newAgentInfo(cfg *config.Config) *linkv1.Agent {
	var instance [16]byte
	_, _ = rand.Read(instance[:]) // crypto/rand.Read never fails.
	name, err := os.Hostname()
	if err != nil {
		name = "agent"
	}
	return &linkv1.Agent{
		Instance: hex.EncodeToString(instance[:]),
		Name:     name,
		Group:    cfg.Zone,
		Zone:     cfg.Zone,
		Version:  Version(),
	}
}

// newSessionConfig converts the agent configuration to the settings of the agent's session.
func newSessionConfig(cfg *config.Config, agentInfo *linkv1.Agent, secretCache *identity.SecretCache,
	log *slog.Logger) (session.Config, error) {
	tls := &cfg.Clouddriver.TLS
	sessionCfg := session.Config{
		Address: cfg.Clouddriver.Address,
		Trust: session.TLSTrust{
			CAPin:              tls.Pin,
			CAFile:             tls.CACertFile,
			ServerName:         tls.ServerName,
			ProxyTerminatesTLS: tls.Proxied,
		},
		Plaintext: cfg.Clouddriver.Insecure,
		NoProxy:   cfg.Clouddriver.NoProxy,
		Backoff: session.Backoff{
			MaxReconnectDelay: cfg.Kubernetes.Reconnect,
			BaseDelay:         cfg.Clouddriver.Backoff.Base,
			MaxDelay:          cfg.Clouddriver.Backoff.Max,
			Multiplier:        cfg.Clouddriver.Backoff.Multiplier,
			Jitter:            cfg.Clouddriver.Backoff.Jitter,
		},
		AgentInfo:       agentInfo,
		OwnAccountsOnly: cfg.OwnAccountsOnly,
		Log:             log,
	}
	err := sessionCfg.LoadCredentials(cfg, secretCache)
	return sessionCfg, err
}
