package session

import (
	"fmt"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/proto/certfile"
)

// LoadCredentials sets the tokens and certificates that the agent authenticates with. Agent must be set.
func (c *Config) LoadCredentials(cfg *config.Config, secrets *identity.SecretCache) error {
	bridge := &cfg.Clouddriver
	in := &bridge.Identity
	c.Token = func() (string, error) { return secrets.Token(bridge.Token) }
	if in.ServiceAccountTokenFile != "" {
		c.ServiceAccountToken = func() (string, error) { return secrets.Token(bridge.ServiceAccountToken) }
	}
	if in.ClientCertFile != "" {
		pair, err := certfile.Open(certfile.Files{
			Certificate: in.ClientCertFile,
			Key:         in.ClientKeyFile,
			Password:    secrets.KeyPassword(in),
		})
		if err != nil {
			return fmt.Errorf("clouddriver.tls.clientCertFile: %w", err)
		}
		c.Given = pair
	}
	switch {
	case in.ProxyCommand != nil:
		c.Bearer = &identity.Command{
			Path:    in.ProxyCommand.Path,
			Args:    in.ProxyCommand.Args,
			JSON:    in.ProxyCommand.JSON,
			Refresh: in.ProxyCommand.Refresh,
		}
	case in.ProxyToken != config.TokenSource{}:
		c.Bearer = identity.StaticBearer{Source: in.ProxyToken, Secrets: secrets}
	}
	keep, err := identity.NewKeep(in)
	if err != nil {
		return err
	}
	c.Credential = identity.NewCredential(keep, c.Agent.GetName())
	return nil
}
