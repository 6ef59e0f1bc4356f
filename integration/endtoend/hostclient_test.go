package endtoend

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// hostClient sends Clouddriver's kubectl command lines to the plugin jar in the plugin host. The host has no cached
// views, so hostClient reads Clouddriver's tables instead.
type hostClient struct{ db *sql.DB }

// run runs one command for the application's account and returns its output.
func (hostClient) run(ctx context.Context, s *scenario.Application, stdin string, args ...string) (string, error) {
	result, err := s.REST.RunJob(ctx,
		testenv.Job{Command: append([]string{"agent://" + s.Account}, args...), Stdin: stdin})
	if err != nil {
		return "", err
	}
	if result.Result != "SUCCESS" {
		status := testenv.TaskStatus{Status: result.Error, Failed: true}
		return "", &scenario.TaskError{Task: &testenv.Task{Status: status}}
	}
	return fmt.Sprint(result.Output), nil
}

// deploy adds the annotations that assign each manifest to an application and a cluster, as Clouddriver does.
func (c hostClient) deploy(ctx context.Context, s *scenario.Application, manifests ...map[string]any) error {
	for _, manifest := range manifests {
		metadata := maps.Clone(manifest["metadata"].(map[string]any))
		kind := manifest["kind"].(string)
		cluster := fmt.Sprintf("%s%s %s", strings.ToLower(kind[:1]), kind[1:], metadata["name"])
		metadata["annotations"] = map[string]any{
			"moniker.spinnaker.io/application": s.App,
			"moniker.spinnaker.io/cluster":     cluster,
		}
		annotated := maps.Clone(manifest)
		annotated["metadata"] = metadata
		body, err := json.Marshal(annotated)
		if err != nil {
			return err
		}
		if _, err := c.run(ctx, s, string(body), "apply", "-o", "json", "-f", "-"); err != nil {
			return err
		}
	}
	return nil
}

func (c hostClient) getDeployment(ctx context.Context, s *scenario.Application) (map[string]any, error) {
	output, err := c.run(ctx, s, "", "--namespace="+s.Namespace, "-o", "json", "get", "deployment", s.App+"-web")
	if err != nil {
		return nil, err
	}
	var manifest map[string]any
	err = json.Unmarshal([]byte(output), &manifest)
	return manifest, err
}

func (c hostClient) readCache(ctx context.Context, s *scenario.Application) error {
	_, err := c.cachedMetadata(ctx, s, "deployment", s.App+"-web")
	return err
}

func (c hostClient) awaitLabel(ctx context.Context, s *scenario.Application, value string) error {
	return testenv.Wait(ctx, func(ctx context.Context) error {
		metadata, err := c.cachedMetadata(ctx, s, "service", s.App+"-front")
		if err == nil && metadata.Labels["freshness"] != value {
			err = fmt.Errorf("the cached Service has labels %v, want freshness=%s", metadata.Labels, value)
		}
		return err
	})
}

// cachedMetadata returns the metadata of a resource in the application's namespace, as stored in Clouddriver's tables.
func (c hostClient) cachedMetadata(ctx context.Context, s *scenario.Application, kind, name string) (metav1.ObjectMeta,
	error) {
	id := fmt.Sprintf("kubernetes.v2:infrastructure:%s:%s:%s:%s", kind, s.Account, s.Namespace, name)
	var body []byte
	if err := c.db.QueryRowContext(ctx, "SELECT body FROM cats_v1_"+kind+" WHERE id = ?", id).Scan(&body); err != nil {
		return metav1.ObjectMeta{}, fmt.Errorf("read row %s: %w", id, err)
	}
	var row struct {
		Attributes struct {
			Manifest struct{ Metadata metav1.ObjectMeta }
		}
	}
	err := json.Unmarshal(body, &row)
	return row.Attributes.Manifest.Metadata, err
}
