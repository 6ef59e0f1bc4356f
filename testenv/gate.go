package testenv

import (
	"context"
	"net/http"
	"path/filepath"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// Gate is Spinnaker's API gateway. URL is the base of its REST API.
type Gate struct {
	URL     string `json:"url"`
	Version string `json:"version"`
	Log     string `json:"log"`
}

// REST returns a client that is logged in to Gate as user.
func (g *Gate) REST(user string) *REST {
	return &REST{URL: g.URL, Header: http.Header{"X-Spinnaker-User": {user}}}
}

// gateComponent is a Gate that shares Orca's Redis server and fake Front50.
type gateComponent struct {
	dir, log     string
	port         int
	orca         *orcaComponent
	distribution *build.Distribution
}

func (g *gateComponent) url() string { return "http://" + loopback(g.port) }

// config returns gate.yml. Like OAuth and SAML, header authentication looks up the user's accounts, which Gate then
// sends in X-SPINNAKER-ACCOUNTS. Basic authentication does not.
func (g *gateComponent) config() map[string]any {
	// Gate requires the addresses of some disabled services. Nothing listens on port 1.
	disabled := map[string]any{"enabled": false, "baseUrl": "http://" + loopback(1)}
	return map[string]any{
		"server": map[string]any{"address": "127.0.0.1", "port": g.port,
			"compression": map[string]any{"enabled": true}},
		"header": map[string]any{"enabled": true},
		"redis":  map[string]any{"connection": "redis://" + loopback(g.orca.redisPort)},
		"slack":  map[string]any{"baseUrl": "http://" + loopback(1)},
		"services": map[string]any{
			"clouddriver": map[string]any{"baseUrl": g.orca.clouddriverURL},
			"orca":        map[string]any{"baseUrl": g.orca.url()},
			"front50":     map[string]any{"baseUrl": "http://" + loopback(g.orca.front50Port)},
			"deck":        disabled, "echo": disabled, "fiat": disabled, "igor": disabled, "keel": disabled,
			"rosco": disabled,
		},
		"spring": map[string]any{"mvc.pathmatch.matching-strategy": "ANT_PATH_MATCHER"},
		// The Deck plugin proxy must stay enabled: without it, Gate runs no scheduled tasks and never loads accounts.
		"spinnaker": map[string]any{"extensibility": map[string]any{
			"plugins-root-path": filepath.Join(g.dir, "plugins"), "enable-default-repositories": false,
		}},
	}
}

// startGate starts Gate. Redis and Clouddriver must be running, because Gate connects to both when it starts.
func (u *launcher) startGate(ctx context.Context) error {
	g := u.gate
	u.progress.Update("gate", "starting")
	java, err := u.cache.Tool(ctx, build.Java())
	if err != nil {
		return err
	}
	spec, err := installService("gate", g.dir, java, g.distribution, g.config())
	if err != nil {
		return err
	}
	spec.Log, spec.Health = g.log, g.url()+"/health"
	p, err := u.start(ctx, spec)
	if err != nil {
		return err
	}
	if err := awaitHealthy(ctx, p); err != nil {
		return err
	}
	u.progress.Finish("gate", "ready on %s", g.url())
	return nil
}
