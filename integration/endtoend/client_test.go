package endtoend

import (
	"context"

	"github.com/fairlead/fairlead/internal/testing/scenario"
)

// client is the Spinnaker side of the end-to-end test: a real Clouddriver, or the plugin host. The restart and fault
// tests run with both.
type client interface {
	// deploy applies the manifests. It returns a *scenario.TaskError if the deploy ran and failed.
	deploy(ctx context.Context, s *scenario.Application, manifests ...map[string]any) error
	// getDeployment reads the application's Deployment from the cluster, through the agent.
	getDeployment(ctx context.Context, s *scenario.Application) (map[string]any, error)
	// readCache returns an error if the application cannot be read from the cache.
	readCache(ctx context.Context, s *scenario.Application) error
	// awaitLabel waits until the cached Service has the value that SetLabel set.
	awaitLabel(ctx context.Context, s *scenario.Application, value string) error
}

// clouddriverClient uses the REST API of a real Clouddriver.
type clouddriverClient struct{}

func (clouddriverClient) deploy(ctx context.Context, s *scenario.Application, manifests ...map[string]any) error {
	_, err := s.Deploy(ctx, manifests...)
	return err
}

func (clouddriverClient) getDeployment(ctx context.Context, s *scenario.Application) (map[string]any, error) {
	var response struct{ Manifest map[string]any }
	err := s.REST.Get(ctx, "/manifests/"+s.Account+"/"+s.Namespace+"/deployment%20"+s.App+"-web", &response)
	return response.Manifest, err
}

func (clouddriverClient) readCache(ctx context.Context, s *scenario.Application) error {
	_, err := s.Views(ctx)
	return err
}

func (clouddriverClient) awaitLabel(ctx context.Context, s *scenario.Application, value string) error {
	_, err := s.AwaitLabel(ctx, value)
	return err
}
