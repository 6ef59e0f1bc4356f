package testenv

import "context"

// startGate starts Gate. Redis and Clouddriver must be running, because Gate connects to both when it starts.
func (u *launcher) startGate(ctx context.Context) error {
	front50URL, err := u.front50URL.get(ctx)
	if err != nil {
		return err
	}
	disabled := disabledEndpoint()
	// The Deck plugin proxy must stay enabled: without it, Gate runs no scheduled tasks and never loads accounts.
	settings := map[string]any{
		// Like OAuth and SAML, header authentication looks up the user's accounts, which Gate then sends in
		// X-SPINNAKER-ACCOUNTS. Basic authentication does not.
		"header": map[string]any{"enabled": true},
		"redis":  map[string]any{"connection": u.redisURL},
		"slack":  map[string]any{"baseUrl": disabled["baseUrl"]},
		"services": map[string]any{
			"clouddriver": map[string]any{"baseUrl": u.env.Clouddriver.URL},
			"orca":        u.env.Orca.endpoint(),
			"front50":     map[string]any{"baseUrl": front50URL},
			"fiat":        u.env.Fiat.endpoint(),
			"deck":        disabled, "echo": disabled, "igor": disabled, "keel": disabled, "rosco": disabled,
		},
	}
	if u.hasDeckPlugin() {
		if settings["spring.config.import"], err = u.installDeckPlugin(); err != nil {
			return err
		}
	}
	return u.startService(ctx, u.env.Gate, settings)
}
