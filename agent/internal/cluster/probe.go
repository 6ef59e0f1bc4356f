package cluster

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/discovery"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Probe checks that the account's API server responds and accepts the credentials. The error of a failed request has
// a reason code.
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
	// Request /api because it requires authentication, unlike /version.
	err = client.RESTClient().Get().AbsPath("/api").Do(ctx).Error()
	if apierrors.IsUnauthorized(err) {
		return reasoncode.Unauthorized.Wrap(errors.New(c.transports.current.Load().unauthorizedMessage(time.Now())))
	}
	if err != nil {
		return classifyConnectionError(err).Wrap(err)
	}
	return nil
}

// ProbeIdentity returns the identifiers of the cluster that an account's credentials lead to.
func ProbeIdentity(ctx context.Context, account config.Account, opts Options) ([]string, error) {
	c, err := newConnection(account, opts)
	if err != nil {
		return nil, err
	}
	defer c.close()
	id, err := identifyCluster(ctx, c.inventoryConfig(ctx))
	if err != nil {
		return nil, classifyConnectionError(err).Wrap(err)
	}
	return withUID(c.transports.current.Load().clusterIdentity, id.uid), nil
}
