package scenario

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"connectrpc.com/connect"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// Reenroll restarts an agent with a one-time token for the account patterns, as in the adoption and migration guides.
func Reenroll(ctx context.Context, env *testenv.Env, agent int, patterns ...string) error {
	client, err := env.Bridges[0].AdminClient()
	if err != nil {
		return err
	}
	token, err := client.CreateToken(ctx,
		connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: patterns, Uses: 1, TtlSeconds: 3600}))
	if err != nil {
		return err
	}
	file := env.Agents[agent].Config
	dir, config := filepath.Dir(file), map[string]any{}
	text, err := os.ReadFile(file)
	if err := errors.Join(err, yaml.Unmarshal(text, &config), unstructured.SetNestedField(config,
		filepath.Join(dir, "certificate.pem"), "clouddriver", "auth", "certificateFile")); err != nil {
		return err
	}
	text, err = yaml.Marshal(config)
	if err := errors.Join(err, os.WriteFile(file, text, 0o600),
		os.WriteFile(filepath.Join(dir, "token"), []byte(token.Msg.GetToken()), 0o600)); err != nil {
		return err
	}
	return env.Restart(ctx, "agent", agent, false)
}
