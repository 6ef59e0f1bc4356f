package cluster

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/discovery"

	"github.com/fairlead/fairlead/agent/internal/config"
)

// Probe tells whether an account's API server answers and takes its credentials.
func Probe(ctx context.Context, account config.Account, opts Options) error {
	c, err := newConnection(account, opts)
	if err != nil {
		return err
	}
	defer c.close()
	client, err := discovery.NewDiscoveryClientForConfig(c.inventoryConfig(ctx))
	if err != nil {
		return err
	}
	// Unlike /version it is for authenticated users alone.
	err = client.RESTClient().Get().AbsPath("/api").Do(ctx).Error()
	if apierrors.IsUnauthorized(err) {
		return errors.New(c.routes.current.Load().unauthorizedMessage(time.Now()))
	}
	return err
}
