package identity

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/textfile"
)

// ClientKeyPasswordFunc returns a function that reads the password of the client key, or nil if the key has no
// password.
func (c *SecretCache) ClientKeyPasswordFunc(auth *config.Identity) func() ([]byte, error) {
	if auth.ClientKeyPasswordFile == "" {
		return c.PasswordFunc(auth.ClientKeyPassword)
	}
	return func() ([]byte, error) {
		content, err := textfile.ReadSecret(auth.ClientKeyPasswordFile)
		return []byte(content), err
	}
}

// NewStore returns the configured store for an enrolled certificate, or nil if none is configured.
func NewStore(auth *config.Identity) (Store, error) {
	if auth.CertificateFile != "" {
		return FileStore(auth.CertificateFile), nil
	}
	if auth.CertificateSecret == "" {
		return nil, nil
	}
	restConfig, err := rest.InClusterConfig()
	if err != nil {
		return nil, fmt.Errorf("clouddriver.auth.certificateSecret: %w; use certificateFile when the agent runs outside a cluster", err)
	}
	namespace, err := PodNamespace()
	if err != nil {
		return nil, fmt.Errorf("clouddriver.auth.certificateSecret: %w", err)
	}
	return NewSecretStore(restConfig, namespace, auth.CertificateSecret)
}

// PodNamespace returns the namespace of the agent's pod.
func PodNamespace() (string, error) {
	if namespace := os.Getenv("POD_NAMESPACE"); namespace != "" {
		return namespace, nil
	}
	content, err := os.ReadFile("/var/run/secrets/kubernetes.io/serviceaccount/namespace")
	if namespace := strings.TrimSpace(string(content)); err == nil && namespace != "" {
		return namespace, nil
	}
	return "", errors.New("cannot determine the pod's namespace; set POD_NAMESPACE")
}

// StaticBearerToken provides a proxy's bearer token from the configuration. The alternative is TokenCommand, which gets
// the token from a program.
type StaticBearerToken struct {
	Source      config.TokenSource
	SecretCache *SecretCache
}

// Token implements session.BearerTokenSource.
func (b StaticBearerToken) Token(context.Context) (string, error) {
	return b.SecretCache.Token(b.Source)
}

// Invalidate implements session.BearerTokenSource.
func (StaticBearerToken) Invalidate() {}
