package session

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestLoadCredentials_FailsWithoutConfiguredClientCertificate(t *testing.T) {
	cfg := &config.Config{}
	cfg.Clouddriver.Identity.ClientCertFile = filepath.Join(t.TempDir(), "tls.crt")
	cfg.Clouddriver.Identity.ClientKeyFile = filepath.Join(t.TempDir(), "tls.key")
	secrets, err := identity.NewSecretCache(cfg)
	must.NoError(t, err)

	if err := new(Config).LoadCredentials(cfg, secrets); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v", err)
	}
}

// Without its store, the agent would lose its identity at the next restart.
func TestLoadCredentials_FailsIfCertificateSecretIsUnavailable(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	cfg := &config.Config{}
	cfg.Clouddriver.Identity.CertificateSecret = "identity"
	secrets, err := identity.NewSecretCache(cfg)
	must.NoError(t, err)

	if err := new(Config).LoadCredentials(cfg, secrets); !errors.Is(err, rest.ErrNotInCluster) {
		t.Errorf("got %v", err)
	}
}
