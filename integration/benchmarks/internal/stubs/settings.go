package stubs

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"connectrpc.com/connect"
	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/stubrpc"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	enrollmentTTL = 24 * time.Hour
	tokenTimeout  = time.Minute
)

// CreateToken creates a single-use token for an account, as "fairlead agent join" does.
func (o Options) CreateToken(ctx context.Context, bridge testenv.Bridge, account string) (stubrpc.Agent, error) {
	admin, err := bridge.AdminClient()
	if err != nil {
		return stubrpc.Agent{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	created, err := admin.CreateToken(ctx, connect.NewRequest(&adminv1.CreateTokenRequest{
		Accounts:            []string{account},
		Description:         "agent join " + account,
		DeclaredPermissions: &adminv1.AccountPermissions{Read: o.Permissions.Read, Write: o.Permissions.Write},
		Inherit:             true,
		Uses:                1,
		TtlSeconds:          uint64(enrollmentTTL.Seconds()),
	}))
	if err != nil {
		return stubrpc.Agent{}, fmt.Errorf("create a token for account %s: %w", account, err)
	}
	return stubrpc.Agent{Account: account, Token: created.Msg.GetToken(), CAPin: created.Msg.GetCaPin()}, nil
}

// writeTemplateConfig writes the stubs' configuration, with placeholders for the settings that each stub replaces.
func (o Options) writeTemplateConfig(dir string, bridge testenv.Bridge) (string, error) {
	agent := stubrpc.Agent{Account: "template", Token: "unused", CAPin: "sha256:" + strings.Repeat("0", 64)}
	if err := os.WriteFile(filepath.Join(dir, agent.Account+".kubeconfig"), nil, 0o600); err != nil {
		return "", err
	}
	return o.WriteAgentConfig(dir, bridge, agent)
}

// WriteAgentConfig writes the configuration of an agent with default intervals, and returns its path. A real agent also
// needs ACCOUNT.kubeconfig in dir.
func (o Options) WriteAgentConfig(dir string, bridge testenv.Bridge, agent stubrpc.Agent) (string, error) {
	type object = map[string]any
	base := filepath.Join(dir, agent.Account)
	account := object{"name": agent.Account, "kubeconfigFile": base + ".kubeconfig", "permissions": o.Permissions}
	content, err := yaml.Marshal(object{
		"clouddriver": object{
			"grpc": bridge.Agents,
			"tls":  object{"pin": agent.CAPin},
			"auth": object{"tokenFile": base + ".token", "certificateFile": base + ".pem"},
		},
		"kubernetes": object{"cacheFields": cmp.Or(o.Fields, cachefields.Reduced), "accounts": []any{account}},
		"server":     object{"host": "127.0.0.1", "port": 0},
		"prometheus": object{"enabled": false},
		"logging":    object{"level": "warn", "format": "text"},
	})
	if err != nil {
		return "", err
	}
	if err := os.WriteFile(base+".token", []byte(agent.Token), 0o600); err != nil {
		return "", err
	}
	return base + ".yml", os.WriteFile(base+".yml", content, 0o600)
}

func saveMetrics(ctx context.Context, agent testenv.Agent, file string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, agent.Metrics, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", agent.Metrics, response.Status)
	}
	content, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o600)
}
